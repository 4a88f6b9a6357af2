import type { Administration } from '../../src/cluster/index.js'
import type { Logger } from '../../src/kernel/index.js'
import { abbreviateNames } from './shortened.js'

const ADMIN = '_admin'

/**
 * Logs a warning when a replication group changes to an even number of primaries, which tolerates no more failures than one primary fewer.
 * Only the leader of `_admin` logs it, and groups that were already even at startup are not reported.
 */
export function warnOnEvenPrimaries(administration: Administration, log: Logger): void {
  let known = new Set(evenGroups(administration).map(({ name }) => name))
  administration.onChange(() => {
    const even = evenGroups(administration)
    const added = even.filter(({ name }) => !known.has(name))
    known = new Set(even.map(({ name }) => name))
    if (added.length === 0) return
    const admin = administration.groups().find(({ name }) => name === ADMIN)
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
