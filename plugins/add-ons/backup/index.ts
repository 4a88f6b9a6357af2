import { existsSync, readFileSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import {
  ADMIN_CONTEXT,
  Administration,
  HasBackupSchedule,
  isBackupRole,
  LastBackup
} from '../../../src/cluster/index.js'
import { CopySource } from '../../../src/erasures/index.js'
import { EventStoreToken, Sequencer } from '../../../src/eventstore/index.js'
import {
  all,
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  Logger,
  MetricsSource,
  provide,
  type Resolved,
  reasonOf,
  Settings,
  type Token,
  token
} from '../../../src/kernel/index.js'
import { NodeCalls, NodeService } from '../../../src/peers/index.js'
import { FileSystem, ObjectStore } from '../../../src/storage/index.js'
import { HttpRoutes } from '../../../src/wire/index.js'
import { BackupAges } from './backup-ages.js'
import { BackupCatalog } from './backup-catalog.js'
import { backupRoutes } from './backup-routes.js'
import { BackupSchedule, parseSchedule } from './backup-schedule.js'
import { BackupService } from './backup-service.js'
import { FINDINGS } from './findings.js'
import { backupHealth, backupMetrics } from './health.js'
import { loadKeyring } from './keyring.js'
import { nodeDirectories } from './node-directories.js'
import PROPERTIES, { type BackupSettings } from './properties.js'
import { recoveryRoutes } from './recovery/recovery-routes.js'
import { RecoveryService } from './recovery/recovery-service.js'
import { BackupCache } from './repository/backup-cache.js'
import { isUrl, parseBucketUrl, repositoryOf } from './repository/locations.js'
import type { Keyring } from './repository/sealing.js'
import { restoreTarget } from './restore-target.js'
import { BackupScriptSessions } from './script-backups.js'
import { backupScriptRoutes } from './script-routes.js'

const SETTINGS = Settings as Token<BackupSettings>
const BackupKeys = token<Keyring>('backup/Keyring@1')
const NODE = {
  keyring: BackupKeys,
  cache: BackupCache,
  administration: Administration,
  eventStore: EventStoreToken,
  fs: FileSystem,
  objectStores: all(ObjectStore),
  settings: SETTINGS,
  clock: Clock,
  log: Logger
}
/** `schedule` is absent unless `myelin.backup.schedule` is set. */
const Scheduling = token<{ readonly schedule?: BackupSchedule }>('backup/Scheduling@1')
const BACKUPS = { backups: BackupService, ages: BackupAges, catalog: BackupCatalog, scheduling: Scheduling }

/** Creates backups of the running node. The subcommands of `myelin backup` are in `commands/`. */
export default definePlugin({
  name: 'backup',
  version: '1.0.0',
  kernel: '*',
  config: PROPERTIES,
  findings: FINDINGS,
  services: [
    provide(BackupKeys, SETTINGS, settings => loadKeyring(settings, readFileSync)),
    provide(BackupCache, {}, () => new BackupCache()),
    provide(
      BackupService,
      { ...NODE, sequencer: Sequencer },
      ({ administration, settings, ...services }) =>
        new BackupService({
          ...services,
          node: administration.node,
          location: settings.string('axoniq.axonserver.controldb-backup-location')!,
          directories: nodeDirectories(settings),
          timePercent: settings.number('myelin.backup.time-percent'),
          verifyIntervalMs: settings.number('myelin.backup.verify-interval'),
          timeZone: settings.string('myelin.backup.time-zone'),
          // Use twice the limit for appends. If the backup shares a disk with the node, the backup must fail first.
          freeBytesMin: 2 * settings.number('myelin.storage.free-bytes-min'),
          measureUtilization
        })
    ),
    provide(
      BackupAges,
      { ...NODE, backups: BackupService, calls: NodeCalls },
      ({ backups, settings, ...services }) =>
        new BackupAges({
          ...services,
          lastBackup: () => backups.status.last,
          file: nodeDirectories(settings).backupTimesFile
        })
    ),
    provide(
      BackupCatalog,
      { ...NODE, backups: BackupService },
      ({ settings, backups, ...services }) =>
        new BackupCatalog({
          ...services,
          destination: destinationOf(settings),
          location: settings.string('axoniq.axonserver.controldb-backup-location')!,
          directories: nodeDirectories(settings),
          running: () => backups.status.running?.folder
        })
    ),
    provide(Scheduling, { ...NODE, backups: BackupService }, ({ administration, settings, ...services }) => {
      const cron = settings.string('myelin.backup.schedule')
      const destination = destinationOf(settings)
      // Refuse an unknown scheme now, and not at the first backup.
      if (destination !== undefined) repositoryOf(services, destination)
      if (!cron) return {}
      const schedule = new BackupSchedule({
        ...services,
        cron,
        timeZone: settings.string('myelin.backup.time-zone')!,
        retention: {
          keep: settings.number('myelin.backup.keep'),
          keepHourly: settings.number('myelin.backup.keep-hourly'),
          keepDaily: settings.number('myelin.backup.keep-daily'),
          keepMonthly: settings.number('myelin.backup.keep-monthly'),
          pruneExpired: settings.boolean('myelin.backup.prune-expired')
        },
        hasChosenSealing: services.keyring.current !== undefined || services.keyring.allowsUnsealed,
        destination,
        needsAllContexts: () =>
          administration.nodes().some(({ name, role }) => name === administration.node && isBackupRole(role)),
        file: nodeDirectories(settings).scheduleFile
      })
      return { schedule }
    }),
    provide(HasBackupSchedule, SETTINGS, settings => Boolean(settings.string('myelin.backup.schedule'))),
    provide(LastBackup, BackupService, backups => ({
      of(group) {
        const { last } = backups.status
        const hasContext = last?.contexts.some(context => context.group === group)
        // A repair reads only directories.
        return last && hasContext && !isUrl(last.folder)
          ? { directory: last.folder, takenAtMs: last.takenAtMs }
          : undefined
      }
    })),
    provide(
      RecoveryService,
      NODE,
      ({ settings, ...services }) =>
        new RecoveryService({
          ...services,
          location: settings.string('axoniq.axonserver.controldb-backup-location')!,
          target: restoreTarget(settings),
          timePercent: settings.number('myelin.backup.time-percent'),
          measureUtilization
        })
    ),
    contribute(HttpRoutes, RecoveryService, recoveries => ({ routes: recoveryRoutes(recoveries) })),
    contribute(NodeService, BackupAges),
    contribute(CopySource, BackupCatalog, catalog => ({ list: () => catalog.listCopies() })),
    contribute(HttpRoutes, { ...NODE, ...BACKUPS }, createRoutes),
    contribute(
      HealthCheck,
      { ...NODE, ...BACKUPS },
      ({ backups, ages, scheduling, eventStore, settings, clock }) =>
        backupHealth(backups, ages, {
          ...scheduling,
          clock,
          ageMsMax: settings.number('myelin.backup.age-max'),
          stores: context => eventStore.has(context)
        })
    ),
    contribute(MetricsSource, BACKUPS, ({ backups, ages, scheduling }) =>
      backupMetrics(backups, ages, scheduling.schedule)
    )
  ],
  check: async settings => {
    const problems: string[] = []
    try {
      validateProperties(settings)
    } catch (error) {
      problems.push(reasonOf(error))
    }
    return { problems, warnings: [], notes: [] }
  },
  // Checking this in `start` would be too late: the node would already have bootstrapped a cluster from partial data.
  preflight: settings => {
    validateProperties(settings)
    const { restoringFile, state, events } = nodeDirectories(settings)
    if (existsSync(restoringFile))
      throw new Error(
        `A restore into this node has not finished. If the restore was interrupted, move ${restoringFile}, ${state} and the events in ${events} elsewhere, then run the restore again`
      )
  },
  inject: { ...BACKUPS, recoveries: RecoveryService },
  start: async ({ backups, ages, scheduling, recoveries }) => {
    await recoveries.cleanUp()
    await backups.open()
    await ages.open()
    await scheduling.schedule?.open()
  },
  stop: async ({ backups, ages, scheduling, recoveries }) => {
    await Promise.all([scheduling.schedule?.stop(), backups.stop(), recoveries.stop()])
    await ages.stop()
  }
})

function validateProperties(settings: BackupSettings): void {
  const cron = settings.string('myelin.backup.schedule')
  if (cron) parseSchedule(cron, Date.now(), settings.string('myelin.backup.time-zone'))
  destinationOf(settings)
  loadKeyring(settings, readFileSync)
}

function destinationOf(settings: BackupSettings): string | undefined {
  const url = settings.string('myelin.backup.destination')
  return url ? parseBucketUrl(url, 'myelin.backup.destination') : undefined
}

function createRoutes({
  backups,
  ages,
  catalog,
  scheduling,
  administration,
  eventStore,
  fs,
  clock
}: Resolved<typeof NODE & typeof BACKUPS>): HttpRoutes {
  const stores = (context: string) => eventStore.has(context) || isMember(administration, context)
  const forScripts = new BackupScriptSessions({ backups, stores, fs, clock })
  return {
    routes: [...backupRoutes(backups, ages, catalog, scheduling.schedule), ...backupScriptRoutes(forScripts)]
  }
}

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
