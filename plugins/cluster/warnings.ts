import { ADMIN_CONTEXT, type Administration } from '../../src/cluster/index.js'
import type { Logger } from '../../src/kernel/index.js'
import { fileDescriptorLimit, maxOpenContexts } from '../../src/wire/index.js'
import { abbreviateNames } from './health-log.js'

/**
 * Logs a warning when a replication group changes to an even number of primaries. For example, four primaries tolerate no more failures
 * than three. Only the leader of `_admin` logs the warning. Groups that already had an even number at startup are not reported.
 */
export function warnOnEvenPrimaries(administration: Administration, log: Logger): void {
  let reported = new Set(evenGroups(administration).map(({ name }) => name))
  administration.onChange(() => {
    const even = evenGroups(administration)
    const added = even.filter(({ name }) => !reported.has(name))
    reported = new Set(even.map(({ name }) => name))
    if (added.length === 0) return
    const admin = administration.groups().find(({ name }) => name === ADMIN_CONTEXT)
    if (admin?.leader !== administration.node) return
    for (const primaries of new Set(added.map(group => group.primaries))) {
      const names = added.filter(group => group.primaries === primaries).map(({ name }) => name)
      log.warn(
        { replicationGroup: abbreviateNames(names), primaries },
        `an even number of primaries: a group of ${primaries} tolerates no more failures than a group of ${primaries - 1}`
      )
    }
  })
}

function evenGroups(administration: Administration): { readonly name: string; readonly primaries: number }[] {
  return administration
    .groups()
    .map(({ name, roles }) => ({ name, primaries: roles.filter(({ role }) => role === 'PRIMARY').length }))
    .filter(({ primaries }) => primaries > 0 && primaries % 2 === 0)
}

/** Logs a warning, at most once, if this node stores too many contexts for its open-file limit. */
export function warnOnOpenFileLimit(
  administration: Pick<Administration, 'onChange'>,
  countContexts: () => number,
  log: Logger
): void {
  let hasWarned = false
  const check = () => {
    if (hasWarned || countContexts() <= maxOpenContexts()) return
    hasWarned = true
    log.warn(
      { contexts: countContexts(), openFilesMax: fileDescriptorLimit() },
      'this node may run out of open files, because each context keeps one open; raise the limit (ulimit -n, LimitNOFILE) to 65536'
    )
  }
  administration.onChange(check)
  check()
}
