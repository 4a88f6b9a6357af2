import {
  type Cluster,
  ClusterAdministration,
  ClusterToken,
  ComponentMonitor,
  FormationStatus,
  scheduleContextScan
} from '../../src/cluster/index.js'
import { type EventStore, EventStoreToken } from '../../src/eventstore/index.js'
import { inject, injectable } from '../../src/kernel/di/decorators.js'
import { Clock, Logger, Settings, type Timer } from '../../src/kernel/index.js'
import { type Messaging, MessagingToken } from '../../src/messaging/index.js'
import { FileSystem } from '../../src/storage/index.js'
import { startFormation } from './formation.js'
import { HealthLog } from './health-log.js'
import { warnOnEvenPrimaries, warnOnOpenFileLimit } from './warnings.js'

const HEALTH_POLL_MS = 1000

/** Starts and stops this node's participation in its cluster. */
@injectable()
export class ClusterMember {
  #healthLog: HealthLog | undefined
  #healthPoll: Timer | undefined

  constructor(
    @inject(ClusterToken) private readonly cluster: Cluster,
    @inject(ClusterAdministration) private readonly administration: ClusterAdministration,
    @inject(FormationStatus) private readonly formation: FormationStatus,
    @inject(ComponentMonitor) private readonly monitor: ComponentMonitor,
    @inject(EventStoreToken) private readonly eventStore: EventStore,
    @inject(MessagingToken) private readonly messaging: Messaging,
    @inject(FileSystem) private readonly fs: FileSystem,
    @inject(Settings) private readonly settings: Settings,
    @inject(Clock) private readonly clock: Clock,
    @inject(Logger) private readonly log: Logger
  ) {}

  /** Recovers all contexts, and then bootstraps or joins a cluster as configured. */
  async start(): Promise<void> {
    const { cluster, administration, settings, fs, clock, log } = this
    await cluster.open()
    warnOnEvenPrimaries(administration, log)
    warnOnOpenFileLimit(administration, () => this.eventStore.stores().length, log)
    this.#healthLog = new HealthLog(administration, clock, log)
    // Wakes the calls and streams that watch their route.
    this.messaging.cutOff.onChange(() => cluster.reports.notify())
    await startFormation(administration, {
      applyTemplate: template => administration.applyTemplate(template),
      settings,
      fs,
      log,
      clock,
      guard: cluster.bootstrapGuard,
      own: cluster.options.describe(),
      hasLeft: cluster.admin.membershipState?.kind === 'left',
      wait: this.formation
    })
    this.#healthPoll = scheduleContextScan(
      clock,
      HEALTH_POLL_MS,
      () => cluster.admin.metadata.contexts.length,
      () => void this.monitor.refresh()
    )
  }

  async stop(): Promise<void> {
    this.#healthPoll?.cancel()
    this.#healthLog?.stop()
    this.cluster.stop()
    await this.eventStore.close()
  }
}
