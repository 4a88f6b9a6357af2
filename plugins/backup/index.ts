import { existsSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { ADMIN_CONTEXT, Administration, LastBackup } from '../../src/cluster/index.js'
import { EventStoreToken, Sequencer } from '../../src/eventstore/index.js'
import { Clock, definePlugin, HealthCheck, MetricsSource, token } from '../../src/kernel/index.js'
import { NodeCalls, NodeService } from '../../src/peers/index.js'
import { FileSystem } from '../../src/storage/index.js'
import { HttpRoutes } from '../../src/wire/index.js'
import { BackupAges } from './backup-ages.js'
import { backupRoutes } from './backup-routes.js'
import { BackupService } from './backup-service.js'
import { backupHealth, backupMetrics } from './health.js'
import { nodeDirectories } from './node-directories.js'
import { BackupScriptSessions } from './script-backups.js'
import { backupScriptRoutes } from './script-routes.js'

const BackupsToken = token<BackupService>('backup/Backups@1')
const AgesToken = token<BackupAges>('backup/Ages@1')

/** Creates backups of the running node. The subcommands of `myelin backup` are in `commands/`. */
export default definePlugin({
  name: 'backup',
  version: '1.0.0',
  kernel: '*',
  provides: [BackupsToken, AgesToken, LastBackup],
  requires: [Administration, EventStoreToken, Sequencer, NodeCalls, FileSystem, Clock],
  extends: [NodeService, HttpRoutes, HealthCheck, MetricsSource],
  register: ({ services, settings, log }) => {
    const directories = nodeDirectories(settings)
    // Checking this in `start` would be too late: the node would already have bootstrapped a cluster from partial data.
    if (existsSync(directories.restoringFile))
      throw new Error(
        `A restore into this node has not finished. If the restore was interrupted, move ${directories.restoringFile}, ${directories.state} and the events in ${directories.events} elsewhere, then run the restore again`
      )
    services.bind(
      BackupsToken,
      bound =>
        new BackupService({
          node: bound.get(Administration).node,
          location: settings.string('axoniq.axonserver.controldb-backup-location')!,
          directories,
          timePercent: settings.number('myelin.backup.time-percent'),
          // Use twice the limit for appends. If the backup shares a disk with the node, the backup must fail first.
          freeBytesMin: 2 * settings.number('myelin.storage.free-bytes-min'),
          eventStore: bound.get(EventStoreToken),
          sequencer: bound.get(Sequencer),
          fs: bound.get(FileSystem),
          clock: bound.get(Clock),
          measureUtilization,
          log
        })
    )
    services.bind(
      AgesToken,
      bound =>
        new BackupAges({
          administration: bound.get(Administration),
          lastBackup: () => bound.get(BackupsToken).status.last,
          file: directories.backupTimesFile,
          calls: bound.get(NodeCalls),
          fs: bound.get(FileSystem),
          clock: bound.get(Clock),
          log
        })
    )
    services.bind(LastBackup, bound => ({
      of(group) {
        const { last } = bound.get(BackupsToken).status
        const hasContext = last?.contexts.some(context => context.group === group)
        return last && hasContext ? { directory: last.folder, takenAtMs: last.takenAtMs } : undefined
      }
    }))
    services.add(NodeService, bound => bound.get(AgesToken))
    services.add(HttpRoutes, bound => {
      const backups = bound.get(BackupsToken)
      const forScripts = new BackupScriptSessions({
        backups,
        stores: context =>
          bound.get(EventStoreToken).has(context) || isMember(bound.get(Administration), context),
        fs: bound.get(FileSystem),
        clock: bound.get(Clock)
      })
      return { routes: [...backupRoutes(backups, bound.get(AgesToken)), ...backupScriptRoutes(forScripts)] }
    })
    services.add(HealthCheck, bound =>
      backupHealth(bound.get(BackupsToken), bound.get(AgesToken), {
        clock: bound.get(Clock),
        ageMsMax: settings.number('myelin.backup.age-max'),
        stores: context => bound.get(EventStoreToken).has(context)
      })
    )
    services.add(MetricsSource, bound => backupMetrics(bound.get(BackupsToken), bound.get(AgesToken)))
  },
  start: async ({ services }) => {
    await services.get(BackupsToken).open()
    await services.get(AgesToken).open()
  },
  stop: async ({ services }) => {
    await services.get(BackupsToken).stop()
    await services.get(AgesToken).stop()
  }
})

/**
 * Returns whether this node is assigned a replica of the context, or undefined if the context is unknown. A node outside `_admin` knows
 * only its own contexts.
 */
function isMember(administration: Administration, name: string): boolean | undefined {
  if (name === ADMIN_CONTEXT) return false
  return administration
    .contexts()
    .find(({ context }) => context === name)
    ?.roles.some(({ node, role }) => node === administration.node && role !== 'MESSAGING_ONLY')
}

function measureUtilization(): () => number {
  const before = performance.eventLoopUtilization()
  return () => performance.eventLoopUtilization(before).utilization
}
