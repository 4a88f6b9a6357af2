import { BackupService } from '../../../../plugins/backup/backup-service.js'
import { startFormation } from '../../../../plugins/cluster/formation.js'
import { PasswordHasher } from '../../../../src/access/index.js'
import {
  Cluster,
  ClusterAccess,
  ClusterAdministration,
  ContextRouter,
  type FormationStatus,
  MarkerFiles,
  type NodeDescription
} from '../../../../src/cluster/index.js'
import { Consensus } from '../../../../src/consensus/index.js'
import { assembleEventStore, type EventStore } from '../../../../src/eventstore/index.js'
import { createSettings } from '../../../../src/kernel/config/index.js'
import type { Settings } from '../../../../src/kernel/index.js'
import { type FileSystem, Journal } from '../../../../src/storage/index.js'
import { mounted } from '../../../support/mounted-file-system.js'
import { TAG_LIMITS } from '../../../support/tag-limits.js'
import { BACKUP_LOCATION, NODE_DIRECTORIES } from '../backups/backup-volume.js'
import { ServerPlugins } from '../plugins/server-plugins.js'
import { EVENTS_DIRECTORY, JOURNAL_DIRECTORY, STATE_DIRECTORY } from './disks.js'
import type { Machine } from './machine.js'
import { NodeProcess } from './node-process.js'
import { INTERNAL_PORT, PeerEndpoint } from './peer-endpoint.js'
import { slowFileSystem, slowStore } from './slow-disk.js'

const KiB = 1024
const WAIT_FOR_LEADER_MS = 2000
const TIMING = {
  minElectionMs: 800,
  maxElectionMs: 1500,
  heartbeatMs: 300,
  waitForLeaderMs: WAIT_FOR_LEADER_MS
}

/**
 * One server, wired the same way as by the `journal`, `raft`, `eventstore`, `cluster` and `backup` plugins. Its files are tiny, so that
 * they roll over often.
 */
export class Server {
  readonly process: NodeProcess
  readonly endpoint: PeerEndpoint
  readonly consensus: Consensus
  readonly eventStore: EventStore
  readonly cluster: Cluster
  readonly router: ContextRouter
  readonly administration: ClusterAdministration
  readonly access: ClusterAccess
  readonly backups: BackupService
  /** Undefined unless the trigger `plugins` is enabled. */
  readonly plugins: ServerPlugins | undefined
  /** Whether the server has started and is not shutting down. */
  isServing = false
  readonly #journal: Journal
  readonly #control: FileSystem
  readonly #wait: FormationStatus = {}

  constructor(readonly machine: Machine) {
    const { world, disks, log, name } = machine
    this.process = new NodeProcess(machine)
    this.endpoint = new PeerEndpoint(this.process)
    const { clock } = this.process
    const latency = () => new Promise<void>(resolve => this.process.later(machine.diskLatencyMs(), resolve))
    const eventsLatency = () => {
      machine.onEventFileOperation?.()
      return latency()
    }
    const randomId = () => world.randomId()
    const onFatal = (error: unknown) => machine.exit(this, error)
    const describe = () => this.#describe()
    this.#control = slowFileSystem(disks.control.attach(), latency)
    const backupVolume = slowFileSystem(machine.backupVolume.fs.attach(), latency)
    const events = slowFileSystem(disks.events.attach(), eventsLatency)
    const fs = mounted(mounted(this.#control, EVENTS_DIRECTORY, events), BACKUP_LOCATION, backupVolume)
    this.#journal = new Journal({
      fs: this.#control,
      directory: JOURNAL_DIRECTORY,
      log,
      clock,
      // The last block of a file, 32 KiB, stays free.
      fileBytes: 40 * KiB,
      batchBytesMax: 1024 * KiB,
      queueBytesMax: 4096 * KiB,
      reserveBytes: 4 * KiB,
      tailBytesMax: 8 * KiB,
      fillBytes: 4 * KiB,
      newIdentity: () => 1 + world.random.below(2 ** 32 - 1),
      onFatal
    })
    this.consensus = new Consensus({
      node: name,
      log: this.#journal,
      clock,
      runtime: clock,
      random: () => world.random.next(),
      logger: log,
      transport: this.endpoint,
      onFatal,
      timing: TIMING
    })
    this.eventStore = assembleEventStore(
      {
        directory: EVENTS_DIRECTORY,
        suffix: '.events',
        segmentBytesMax: machine.segmentBytes,
        extentBytes: KiB,
        tailBytesMax: KiB,
        readCacheBytesMax: 8 * KiB,
        unwrittenBytesMax: 1024 * KiB,
        limits: { eventsMax: 1000, transactionBytesMax: 1024 * KiB },
        tags: TAG_LIMITS,
        tracker: { newPermitsTimeoutMs: 120_000, blacklistedSendAfter: 1000 },
        checkSnapshotSequence: true,
        checkpointIntervalMs: world.config.checkpointIntervalMs,
        replayBytesMax: 64 * KiB,
        freeBytesMin: KiB,
        scrub: { intervalMs: 10_000, bytesPerSecondMax: 1024 * KiB },
        otherDirectories: {}
      },
      {
        fs,
        store: slowStore(disks.store.attach(), latency),
        sequencer: this.consensus,
        clock,
        log,
        randomId,
        onFatal
      }
    )
    this.cluster = new Cluster({
      formation: this.#wait,
      describe,
      eventStore: this.eventStore,
      sequencer: this.consensus,
      consensus: this.consensus,
      calls: this.endpoint,
      link: this.endpoint,
      clock,
      log,
      randomId,
      resolve: async () => {},
      waitForLeaderMs: WAIT_FOR_LEADER_MS,
      secondaryTimeoutMs: 2000,
      formsByItself: machine.autoclusterFirst !== undefined,
      markers: new MarkerFiles(this.#control, STATE_DIRECTORY),
      exit: (_reason, error) => onFatal(error)
    })
    this.router = new ContextRouter({ ...this.cluster.view, backupsServeMessages: false })
    this.administration = new ClusterAdministration(this.cluster)
    this.access = new ClusterAccess(this.cluster, new PasswordHasher())
    this.plugins = world.has('plugins') ? new ServerPlugins(this) : undefined
    this.backups = new BackupService({
      node: name,
      location: BACKUP_LOCATION,
      directories: NODE_DIRECTORIES,
      // Slow backups overlap with more faults and changes.
      timePercent: 20,
      measureUtilization: () => () => (this.machine.id % 2 === 0 ? 1 : 0),
      freeBytesMin: 0,
      eventStore: this.eventStore,
      sequencer: this.consensus,
      fs,
      clock,
      log
    })
  }

  get name(): string {
    return this.machine.name
  }

  get metadata() {
    return this.cluster.admin.metadata
  }

  /** Starts the server. `delayMs` is the time that other plugins take to start, during which the peer port is already open. */
  async start(delayMs: number): Promise<void> {
    const { cluster, administration, endpoint, machine, process } = this
    await new Promise<void>(resolve => process.later(delayMs, resolve))
    await cluster.open()
    await startFormation(administration, {
      applyTemplate: template => administration.applyTemplate(template),
      settings: settingsOf(machine),
      fs: this.#control,
      log: machine.log,
      clock: process.clock,
      guard: cluster.bootstrapGuard,
      own: this.#describe(),
      hasLeft: cluster.admin.membershipState?.kind === 'left',
      wait: this.#wait
    })
    this.plugins?.start()
    await this.backups.open()
    endpoint.methods.serveNodes(() => [
      ...cluster.service.methods,
      ...(this.plugins?.administration.methods ?? [])
    ])
    endpoint.methods.serve([])
    this.isServing = true
  }

  async stop(): Promise<void> {
    this.isServing = false
    await this.backups.stop()
    this.plugins?.host.stop()
    this.cluster.stop()
    await this.eventStore.close()
  }

  #describe(): NodeDescription {
    const { name } = this
    const disk = this.#journal.identity ?? 0
    return {
      name,
      host: name,
      grpcPort: 8124,
      httpPort: 8024,
      internalHost: name,
      internalPort: INTERNAL_PORT,
      tags: {},
      disk
    }
  }
}

/** Caches settings, because parsing properties is slow and there are only a few combinations. */
const cachedSettings = new Map<string, Settings>()

function settingsOf({ autoclusterFirst: first, autoclusterPeers: peers }: Machine): Settings {
  const key = `${first} ${peers}`
  if (!cachedSettings.has(key)) {
    const autocluster = first && {
      'axoniq.axonserver.autocluster.first': first,
      'axoniq.axonserver.autocluster.contexts': '_admin,default,seats',
      'axoniq.axonserver.autocluster.dcb': 'seats',
      'myelin.autocluster.peers': peers.join()
    }
    cachedSettings.set(key, createSettings({ ...autocluster }, '/'))
  }
  return cachedSettings.get(key)!
}
