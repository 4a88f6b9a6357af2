import type { BackupReport, BackupRequest } from '../../../../plugins/add-ons/backup/backup-status.js'
import { ADMIN_CONTEXT } from '../../../../src/cluster/index.js'
import { demand } from '../../world/violation.js'
import type { Server } from '../machines/server.js'
import type { ParsedBackup } from './backup-parser.js'

/**
 * Records what a backup that starts now must contain: the metadata and every acknowledged event. Returns a function that checks the
 * finished backup, allowing for the gaps that it reports.
 */
export function expectCurrentBackup(
  server: Server,
  { storedOnly }: BackupRequest
): (report: BackupReport, backup: ParsedBackup) => void {
  const { world } = server.machine
  const { ledger } = world
  const { metadata, cluster } = world.mostUpToDate ?? server
  const { appliedIndex } = cluster.admin
  const expected = metadata.contexts.map(context => {
    const history = ledger.historyOf(context)
    const events = history.events.filter(({ outcome }) => outcome === 'acknowledged')
    return { context, history, epoch: history.epoch, events }
  })
  return ({ folder, current, gaps, warnings }, { manifest, contexts }) => {
    const require = (holds: boolean, what: string) =>
      demand(holds, 'current backup', () => `the backup ${folder} on ${server.name} ${what}`)
    require(current === (gaps.length === 0), 'has a current flag that contradicts its gaps')
    require(manifest.gaps?.length === gaps.length, 'lists different gaps in its manifest and its report')
    // A node cannot know that another node has gone through quorum-loss recovery without it.
    if (!ledger.isOwnCluster(server.metadata) || server.metadata.cluster !== metadata.cluster) return
    const hasGap = (name: string) => gaps.some(({ context }) => context === name)
    require(hasGap(ADMIN_CONTEXT) ||
      manifest.admin.position.index >=
        appliedIndex, `omits metadata entry ${appliedIndex} without reporting a gap`)
    for (const { context, history, epoch, events } of expected) {
      const { name, group } = context
      if (hasGap(name) || history.epoch !== epoch) continue
      const saved = contexts.find(other => other.group === group)
      if (saved === undefined) {
        const isGone = (world.mostUpToDate ?? server).metadata.find(name)?.group !== group
        const isLeftOut = storedOnly === true && warnings.some(warning => warning.includes(name))
        require(isGone || isLeftOut || hasGap(ADMIN_CONTEXT), `omits ${name} without reporting a gap`)
        continue
      }
      for (const event of events.filter(({ mustBeReadable }) => mustBeReadable)) {
        const token = saved.tokens.get(event.id)
        require(token !== undefined, `omits ${event} without reporting a gap`)
        require(token === (event.token ?? token), `has ${event} at token ${token}`)
      }
    }
  }
}
