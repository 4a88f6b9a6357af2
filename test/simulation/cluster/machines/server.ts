import { BackupService } from '../../../../plugins/add-ons/backup/backup-service.js'
import { startFormation } from '../../../../plugins/cluster/formation.js'
import { PasswordHasher } from '../../../../src/access/index.js'
import { ClusterAccess, type FormationStatus, MarkerFiles } from '../../../../src/cluster/index.js'
import { TIMING_DEFAULTS } from '../../../../src/consensus/driver/timing.js'
import { createSettings } from '../../../../src/kernel/config/index.js'
import type { Settings } from '../../../../src/kernel/index.js'
import type { FileSystem } from '../../../../src/storage/index.js'
import { mounted } from '../../../support/mounted-file-system.js'
import { VirtualNode } from '../../../support/virtual-node.js'
import { BACKUP_LOCATION, NODE_DIRECTORIES } from '../backups/backup-volume.js'
import { ServerPlugins } from '../plugins/server-plugins.js'
import { EVENTS_DIRECTORY, JOURNAL_DIRECTORY, STATE_DIRECTORY } from './disks.js'
import type { Machine } from './machine.js'
import { NodeProcess } from './node-process.js'
import { PeerEndpoint } from './peer-endpoint.js'
import { slowFileSystem, slowStore } from './slow-disk.js'

const KiB = 1024
const TIMING = { minElectionMs: 800, maxElectionMs: 1500, heartbeatMs: 300, waitForLeaderMs: 2000 }
/** Heartbeats are less frequent than by default, because they take most of a run's time. */
const DEFAULT_TIMING = { ...TIMING_DEFAULTS, heartbeatMs: TIMING.heartbeatMs }

/** A node on a simulated machine, with cluster formation and backups. Its files are tiny, so that they roll over often. */
export class Server extends VirtualNode {
  readonly process: NodeProcess
  readonly endpoint: PeerEndpoint
  readonly access: ClusterAccess
  readonly backups: BackupService
  /** Undefined unless the trigger `plugins` is enabled. */
  readonly plugins: ServerPlugins | undefined
  /** Whether the server has started and is not shutting down. */
  isServing = false
  readonly #control: FileSystem
  readonly #wait: FormationStatus

  constructor(readonly machine: Machine) {
    const { world, disks, log, name } = machine
    const process = new NodeProcess(machine)
    const endpoint = new PeerEndpoint(process)
    const { clock } = process
    const latency = () => new Promise<void>(resolve => process.later(machine.diskLatencyMs(), resolve))
    const eventsLatency = () => {
      machine.onEventFileOperation?.()
      return latency()
    }
    const control = slowFileSystem(disks.control.attach(), latency)
    const backupVolume = slowFileSystem(machine.backupVolume.fs.attach(), latency)
    const events = slowFileSystem(disks.events.attach(), eventsLatency)
    const fs = mounted(mounted(control, EVENTS_DIRECTORY, events), BACKUP_LOCATION, backupVolume)
    const wait: FormationStatus = {}
    super({
      name,
      fs,
      store: slowStore(disks.store.attach(), latency),
      clock,
      log,
      randomId: () => world.randomId(),
      onFatal: error => machine.exit(this, error),
      getInterception: () => this.plugins?.interception,
      description: { host: name },
      journal: {
        fs: control,
        directory: JOURNAL_DIRECTORY,
        // The last block of a file, 32 KiB, stays free.
        fileBytes: 40 * KiB,
        batchBytesMax: 1024 * KiB,
        queueBytesMax: 4096 * KiB,
        reserveBytes: 4 * KiB,
        tailBytesMax: 8 * KiB,
        fillBytes: 4 * KiB,
        newIdentity: () => 1 + world.random.below(2 ** 32 - 1)
      },
      consensus: {
        random: () => world.random.next(),
        transport: endpoint,
        timing: world.config.hasDefaultTiming ? DEFAULT_TIMING : TIMING,
        limits: { catchUpBytesMax: world.config.catchUpBytesMax },
        transfer: world.has('fewSlots') ? { smallOutMax: 2, smallInMax: 0 } : {}
      },
      events: {
        directory: EVENTS_DIRECTORY,
        segmentBytesMax: machine.segmentBytes,
        extentBytes: KiB,
        tailBytesMax: KiB,
        // A small cache evicts all the time, and a large one keeps what an invalidation would miss.
        readCacheBytesMax: world.config.seed % 2 === 0 ? 8 * KiB : 256 * KiB,
        checkpointIntervalMs: world.config.checkpointIntervalMs,
        replayBytesMax: 64 * KiB,
        scrub: { intervalMs: 10_000, bytesPerSecondMax: 1024 * KiB }
      },
      cluster: {
        formation: wait,
        calls: endpoint,
        link: endpoint,
        secondaryTimeoutMs: 2000,
        formsByItself: machine.autoclusterFirst !== undefined,
        markers: new MarkerFiles(control, STATE_DIRECTORY)
      }
    })
    this.process = process
    this.endpoint = endpoint
    this.#control = control
    this.#wait = wait
    this.access = new ClusterAccess(this.cluster, new PasswordHasher())
    this.plugins = world.has('plugins') ? new ServerPlugins(this) : undefined
    this.backups = new BackupService({
      verifyIntervalMs: 0,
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
      own: this.describe(),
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

  override async close(): Promise<void> {
    this.isServing = false
    await this.backups.stop()
    this.plugins?.host.stop()
    await super.close()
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
