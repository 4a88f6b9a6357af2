import { ClientPlacement } from '../../../plugins/routing/client-placement.js'
import {
  type Administration,
  Cluster,
  ClusterAdministration,
  ContextRouter,
  MarkerFiles,
  type NodeDescription
} from '../../../src/cluster/index.js'
import { Consensus } from '../../../src/consensus/index.js'
import { assembleEventStore, type EventStore } from '../../../src/eventstore/index.js'
import { type Logger, silentLogger } from '../../../src/kernel/index.js'
import type { PeerAddress, PeerConnectivity, PeerHandshake, PeerInfo } from '../../../src/peers/index.js'
import { Journal } from '../../../src/storage/index.js'
import { CrashingKeyValueStore, FaultyFileSystem, SeededRandom } from '../../../src/storage/testing.js'
import { TAG_LIMITS } from '../../support/tag-limits.js'
import type { MemoryNodes } from './memory-nodes.js'
import { virtualTime } from './virtual-time.js'

const TIMING = { minElectionMs: 150, maxElectionMs: 300, heartbeatMs: 30, waitForLeaderMs: 3000 }
const PORT = 8224

/** The storage of a node, which survives a crash. */
export class MemoryDisk {
  readonly fs = new FaultyFileSystem({ seed: 1 })
  readonly store = new CrashingKeyValueStore()

  crash(): void {
    this.fs.crash()
    this.store.crash(new SeededRandom(1))
  }
}

/**
 * A node with a real cluster layer, consensus, event store and journal, but no sockets. A test can crash it and keep or replace its disk.
 */
export class MemoryNode implements PeerConnectivity {
  readonly consensus: Consensus
  readonly eventStore: EventStore
  readonly cluster: Cluster
  readonly router: ContextRouter
  readonly administration: Administration
  readonly journal: Journal
  /** The contexts that were closed on this node, each with whether other nodes still serve it. */
  readonly closedContexts: [string, boolean][] = []
  isCrashed = false
  readonly problem = undefined
  known: ReadonlyMap<string, PeerAddress> = new Map()
  clusterId: string | undefined
  readonly #handshakeListeners: ((handshake: PeerHandshake) => void)[] = []
  readonly #connectionListeners: ((peer: PeerInfo) => void)[] = []

  constructor(
    readonly name: string,
    private readonly nodes: MemoryNodes,
    readonly disk: MemoryDisk,
    log: Logger = silentLogger,
    continueAlone?: string
  ) {
    const clock = nodes.clocks.of(name)
    const onFatal = (error: unknown) => {
      // Ignore errors after a crash, because a real process would no longer be running.
      if (!this.isCrashed) nodes.fatal(name, error)
    }
    const fs = disk.fs.attach()
    this.journal = new Journal({
      fs,
      directory: '/log',
      log,
      clock,
      fileBytes: 1024 * 1024,
      batchBytesMax: 4 * 1024 * 1024,
      queueBytesMax: 64 * 1024 * 1024,
      reserveBytes: 64 * 1024,
      newIdentity: () => 1 + nodes.random.below(2 ** 32 - 1),
      onFatal
    })
    this.consensus = new Consensus({
      node: name,
      log: this.journal,
      clock: virtualTime,
      runtime: virtualTime,
      random: () => nodes.random.next(),
      logger: log,
      transport: nodes.network.transport(name),
      onFatal,
      timing: TIMING
    })
    this.eventStore = assembleEventStore(
      {
        directory: '/events',
        suffix: '.events',
        segmentBytesMax: nodes.segmentBytes.get(name) ?? 64 * 1024,
        ...(nodes.extentBytes && { extentBytes: nodes.extentBytes }),
        tailBytesMax: 16 * 1024,
        readCacheBytesMax: 64 * 1024,
        unwrittenBytesMax: 1024 * 1024,
        limits: { eventsMax: 1000, transactionBytesMax: 1024 * 1024 },
        tags: TAG_LIMITS,
        tracker: { newPermitsTimeoutMs: 10_000, blacklistedSendAfter: 10 },
        checkSnapshotSequence: true,
        checkpointIntervalMs: 200,
        replayBytesMax: 1024 * 1024,
        freeBytesMin: 1024,
        otherDirectories: {},
        repairWaitMs: nodes.secondaryTimeoutMs
      },
      {
        fs,
        store: disk.store.attach(),
        sequencer: this.consensus,
        clock,
        log,
        randomId: () => nodes.randomId(),
        onFatal
      }
    )
    this.cluster = new Cluster({
      schema: nodes.schemas.get(name),
      version: nodes.versions.get(name),
      describe: () => this.describe(),
      eventStore: this.eventStore,
      sequencer: this.consensus,
      consensus: this.consensus,
      calls: nodes.links.callsOf(name),
      link: this,
      clock,
      log,
      randomId: () => nodes.randomId(),
      resolve: async host => {
        if (!nodes.has(host)) throw new Error(`no such host: ${host}`)
      },
      waitForLeaderMs: TIMING.waitForLeaderMs,
      secondaryTimeoutMs: nodes.secondaryTimeoutMs,
      markers: new MarkerFiles(fs, '/events'),
      exit: (_reason, error) => onFatal(error),
      continueAlone
    })
    this.router = new ContextRouter({ ...this.cluster.view, backupsServeMessages: false })
    new ClientPlacement(this.cluster, this.router, {
      follow: () => {},
      closeContext: (context, isElsewhere = false) => void this.closedContexts.push([context, isElsewhere])
    }).start()
    this.administration = new ClusterAdministration(this.cluster)
  }

  describe(): NodeDescription {
    return {
      name: this.name,
      host: 'localhost',
      grpcPort: 8124,
      httpPort: 8024,
      internalHost: this.name,
      internalPort: PORT,
      tags: {},
      disk: this.journal.identity ?? 0
    }
  }

  async open(): Promise<void> {
    this.nodes.links.serve(this.name, this.cluster.service.methods)
    await this.cluster.open()
  }

  /** Shuts the node down gracefully. */
  async close(): Promise<void> {
    this.cluster.stop()
    await this.eventStore.close()
  }

  setMembers(nodes: ReadonlyMap<string, PeerAddress>): void {
    this.known = nodes
    this.nodes.connectionsChanged()
  }

  setCluster(cluster: string | undefined): void {
    this.clusterId = cluster
  }

  peers(): readonly PeerInfo[] {
    return [...this.known.keys()].map(node => ({
      node,
      isConnected: this.nodes.areConnected(this.name, node)
    }))
  }

  onHandshake(listener: (handshake: PeerHandshake) => void): void {
    this.#handshakeListeners.push(listener)
  }

  onConnection(listener: (peer: PeerInfo) => void): void {
    this.#connectionListeners.push(listener)
  }

  /** Notifies the connection listeners. Called whenever a node connects or disconnects. */
  notifyConnectionListeners(): void {
    for (const peer of this.peers()) for (const listener of this.#connectionListeners) listener(peer)
  }
}
