import { ClientPlacement } from '../../../plugins/routing/client-placement.js'
import { type Logger, silentLogger } from '../../../src/kernel/index.js'
import type { PeerAddress, PeerConnectivity, PeerHandshake, PeerInfo } from '../../../src/peers/index.js'
import { CrashingKeyValueStore, FaultyFileSystem, SeededRandom } from '../../../src/storage/testing.js'
import { VirtualNode } from '../../support/virtual-node.js'
import type { MemoryNodes } from './memory-nodes.js'
import { virtualTime } from './virtual-time.js'

const TIMING = { minElectionMs: 150, maxElectionMs: 300, heartbeatMs: 30, waitForLeaderMs: 3000 }

/** The storage of a node, which survives a crash. */
export class MemoryDisk {
  readonly fs = new FaultyFileSystem({ seed: 1 })
  readonly store = new CrashingKeyValueStore()

  crash(): void {
    this.fs.crash()
    this.store.crash(new SeededRandom(1))
  }
}

/** A node of `MemoryNodes`. A test can crash it and keep or replace its disk. */
export class MemoryNode extends VirtualNode {
  /** The contexts that were closed on this node, each with whether other nodes still serve it. */
  readonly closedContexts: [string, boolean][] = []
  readonly link: MemoryLink
  /** Once it has ended, none of the node's timers fire. */
  readonly process: { hasEnded: boolean }

  constructor(
    name: string,
    nodes: MemoryNodes,
    readonly disk: MemoryDisk,
    log: Logger = silentLogger,
    continueAlone?: string
  ) {
    const process = { hasEnded: false }
    const clock = virtualTime.clockOf(process)
    const link = new MemoryLink(name, nodes)
    super({
      name,
      fs: disk.fs.attach(),
      store: disk.store.attach(),
      clock: nodes.clocks.of(name, clock),
      log,
      randomId: () => nodes.randomId(),
      onFatal: error => {
        // Ignore errors after a crash, because a real process would no longer be running.
        if (!process.hasEnded) nodes.fatal(name, error)
      },
      journal: { directory: '/log', newIdentity: () => 1 + nodes.random.below(2 ** 32 - 1) },
      consensus: {
        clock,
        random: () => nodes.random.next(),
        minActiveBackups: nodes.minActiveBackups.get(name) ?? 1,
        transport: nodes.network.transport(name),
        limits: { catchUpBytesMax: nodes.catchUpBytesMax },
        timing: { ...TIMING, ...(!nodes.balancesLeaders && { balanceMs: 0 }) }
      },
      events: {
        directory: '/events',
        segmentBytesMax: nodes.segmentBytes.get(name) ?? 64 * 1024,
        ...(nodes.extentBytes && { extentBytes: nodes.extentBytes }),
        tailBytesMax: 16 * 1024,
        readCacheBytesMax: 64 * 1024,
        tracker: { newPermitsTimeoutMs: 10_000, blacklistedSendAfter: 10 },
        checkpointIntervalMs: 200,
        replayBytesMax: 1024 * 1024,
        repairWaitMs: nodes.secondaryTimeoutMs
      },
      cluster: {
        schema: nodes.schemas.get(name),
        version: nodes.versions.get(name),
        restrictions: nodes.restrictions.get(name) ?? [],
        hasBackupSchedule: () => nodes.scheduled.has(name),
        calls: nodes.links.callsOf(name),
        link,
        resolve: async host => {
          if (!nodes.has(host)) throw new Error(`no such host: ${host}`)
        },
        secondaryTimeoutMs: nodes.secondaryTimeoutMs,
        isShortOfMemory: context => nodes.contextsShortOfMemory.has(context),
        continueAlone
      }
    })
    this.link = link
    this.process = process
    new ClientPlacement(this.cluster, this.router, {
      closeContext: (context, isElsewhere = false) => void this.closedContexts.push([context, isElsewhere])
    }).start()
  }
}

/** Tells a node which of its peers are connected. */
class MemoryLink implements PeerConnectivity {
  readonly problem = undefined
  clusterId: string | undefined
  /** There are no handshakes, unless a test calls these. */
  readonly handshakeListeners: ((handshake: PeerHandshake) => void)[] = []
  #known: ReadonlyMap<string, PeerAddress> = new Map()
  readonly #connectionListeners: ((peer: PeerInfo) => void)[] = []

  constructor(
    private readonly name: string,
    private readonly nodes: MemoryNodes
  ) {}

  setMembers(nodes: ReadonlyMap<string, PeerAddress>): void {
    this.#known = nodes
    this.nodes.connectionsChanged()
  }

  setCluster(cluster: string | undefined): void {
    this.clusterId = cluster
  }

  peers(): readonly PeerInfo[] {
    return [...this.#known.keys()].map(node => ({
      node,
      isConnected: this.nodes.areConnected(this.name, node)
    }))
  }

  onHandshake(listener: (handshake: PeerHandshake) => void): void {
    this.handshakeListeners.push(listener)
  }

  onConnection(listener: (peer: PeerInfo) => void): void {
    this.#connectionListeners.push(listener)
  }

  /** Notifies the connection listeners. Called whenever a node connects or disconnects. */
  notifyConnectionListeners(): void {
    for (const peer of this.peers()) for (const listener of this.#connectionListeners) listener(peer)
  }
}
