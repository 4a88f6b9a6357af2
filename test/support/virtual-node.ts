import {
  Cluster,
  ClusterAdministration,
  ContextRouter,
  MarkerFiles,
  type NodeDescription
} from '../../src/cluster/index.js'
import { Consensus } from '../../src/consensus/index.js'
import { assembleEventStore, type EventStore, type EventStoreOptions } from '../../src/eventstore/index.js'
import type { Clock, Logger } from '../../src/kernel/index.js'
import type { NodeCalls, PeerConnectivity } from '../../src/peers/index.js'
import { type FileSystem, Journal, type KeyValueStore } from '../../src/storage/index.js'
import { type Interception, ServerError } from '../../src/wire/index.js'
import { TAG_LIMITS } from './tag-limits.js'

export const INTERNAL_PORT = 8224
const KiB = 1024
const MiB = 1024 * KiB

type Overrides<Layer extends new (options: never) => unknown> = Partial<ConstructorParameters<Layer>[0]>

/** What all layers of a node share, and for each layer the options that differ from the defaults. */
export interface VirtualNodeOptions {
  readonly name: string
  readonly fs: FileSystem
  readonly store: KeyValueStore
  readonly clock: Clock
  readonly log: Logger
  readonly randomId: () => string
  readonly onFatal: (error: unknown) => void
  readonly getInterception?: () => Pick<Interception, 'repeat'> | undefined
  readonly description?: Partial<NodeDescription>
  readonly journal: Overrides<typeof Journal> & { readonly directory: string }
  readonly consensus: Overrides<typeof Consensus>
  readonly events: Partial<EventStoreOptions> & { readonly directory: string }
  /** Without `calls` and `link`, the node has no peers. */
  readonly cluster: Overrides<typeof Cluster>
}

const noLink: PeerConnectivity = {
  problem: undefined,
  setMembers: () => {},
  setCluster: () => {},
  peers: () => [],
  onHandshake: () => {},
  onConnection: () => {}
}

const noCalls: NodeCalls = {
  open: target => {
    throw new ServerError('AXONIQ-1500', `There is no node ${JSON.stringify(target)}`)
  }
}

/**
 * A node in the test's own process: the real journal, consensus, event store and cluster layer, wired the same way as by the `journal`,
 * `raft`, `eventstore` and `cluster` plugins. The caller provides its time, disks and network, and starts it with `cluster.open`.
 */
export class VirtualNode {
  readonly name: string
  readonly journal: Journal
  readonly consensus: Consensus
  readonly eventStore: EventStore
  readonly cluster: Cluster
  readonly router: ContextRouter
  readonly administration: ClusterAdministration
  readonly #description: Partial<NodeDescription> | undefined

  constructor(options: VirtualNodeOptions) {
    const { name, fs, store, clock, log, randomId, onFatal, getInterception } = options
    this.name = name
    this.#description = options.description
    this.journal = new Journal({
      fs,
      log,
      clock,
      fileBytes: MiB,
      batchBytesMax: 4 * MiB,
      queueBytesMax: 64 * MiB,
      reserveBytes: 64 * KiB,
      tailBytesMax: MiB,
      onFatal,
      ...options.journal
    })
    this.consensus = new Consensus({
      node: name,
      log: this.journal,
      clock,
      runtime: clock,
      random: () => 0.5,
      logger: log,
      onFatal,
      ...options.consensus
    })
    this.eventStore = assembleEventStore(
      {
        suffix: '.events',
        segmentBytesMax: MiB,
        tailBytesMax: 64 * KiB,
        readCacheBytesMax: MiB,
        unwrittenBytesMax: MiB,
        limits: { eventsMax: 1000, transactionBytesMax: MiB },
        tags: TAG_LIMITS,
        tracker: { newPermitsTimeoutMs: 120_000, blacklistedSendAfter: 1000 },
        checkSnapshotSequence: true,
        checkpointIntervalMs: 5000,
        replayBytesMax: 64 * MiB,
        freeBytesMin: KiB,
        otherDirectories: {},
        ...options.events
      },
      {
        fs,
        store,
        sequencer: this.consensus,
        clock,
        log,
        randomId,
        onFatal,
        getInterception,
        getManager: () => this.cluster.replicaManager
      }
    )
    this.cluster = new Cluster({
      describe: () => this.describe(),
      eventStore: this.eventStore,
      sequencer: this.consensus,
      consensus: this.consensus,
      calls: noCalls,
      link: noLink,
      clock,
      log,
      randomId,
      resolve: async () => {},
      waitForLeaderMs: options.consensus.timing?.waitForLeaderMs ?? 1000,
      markers: new MarkerFiles(fs, options.events.directory),
      exit: (_reason, error) => onFatal(error),
      ...options.cluster
    })
    this.router = new ContextRouter({ ...this.cluster.view, backupsServeMessages: false })
    this.administration = new ClusterAdministration(this.cluster)
  }

  describe(): NodeDescription {
    return {
      name: this.name,
      host: 'localhost',
      grpcPort: 8124,
      httpPort: 8024,
      internalHost: this.name,
      internalPort: INTERNAL_PORT,
      tags: {},
      disk: this.journal.identity ?? 0,
      ...this.#description
    }
  }

  /** Shuts the node down gracefully. */
  async close(): Promise<void> {
    this.cluster.stop()
    await this.eventStore.close()
  }
}
