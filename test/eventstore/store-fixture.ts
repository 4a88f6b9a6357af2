import type { Cluster, ClusterAdministration, ContextRouter } from '../../src/cluster/index.js'
import { Consensus } from '../../src/consensus/index.js'
import {
  aggregateFeature,
  assembleEventStore,
  type ContextStore,
  type EventStore,
  type EventStoreOptions
} from '../../src/eventstore/index.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { type FileSystem, Journal, type KeyValueStore } from '../../src/storage/index.js'
import { Event } from '../../src/wire/generated/event.js'
import { encodeMessage } from '../../src/wire/index.js'
import { singleNodeCluster } from '../support/single-node-cluster.js'
import { TAG_LIMITS } from '../support/tag-limits.js'

export interface StoreFixtureOptions {
  readonly fs: FileSystem
  readonly store: KeyValueStore
  readonly directory: string
  readonly event?: Partial<EventStoreOptions>
  readonly journalFileBytes?: number
  readonly onFatal?: (error: unknown) => void
  /** Generates the identity of a new journal. If omitted, the journal has no identity. */
  readonly newIdentity?: () => number
}

/** A journal, single-voter consensus, event store and contexts, wired as in the server, on a disk that the test provides. */
export class StoreFixture {
  readonly clock = new ManualClock()
  readonly eventStore: EventStore
  readonly cluster: Cluster
  readonly router: ContextRouter
  readonly contexts: ClusterAdministration
  readonly journal: Journal
  #ids = 0

  private constructor(options: StoreFixtureOptions) {
    const fatal = (error: unknown) => options.onFatal?.(error)
    this.journal = new Journal({
      fs: options.fs,
      directory: `${options.directory}/log`,
      log: silentLogger,
      fileBytes: options.journalFileBytes ?? 1024 * 1024,
      batchBytesMax: 4 * 1024 * 1024,
      queueBytesMax: 64 * 1024 * 1024,
      reserveBytes: 64 * 1024,
      tailBytesMax: 1024 * 1024,
      ...(options.newIdentity && { newIdentity: options.newIdentity }),
      onFatal: fatal
    })
    const sequencer = new Consensus({
      node: 'node-1',
      log: this.journal,
      clock: this.clock,
      runtime: { defer: task => setImmediate(task) },
      random: () => 0.5,
      logger: silentLogger,
      onFatal: fatal
    })
    this.eventStore = assembleEventStore(
      {
        directory: `${options.directory}/events`,
        suffix: '.events',
        segmentBytesMax: 1024 * 1024,
        tailBytesMax: 64 * 1024,
        readCacheBytesMax: 1024 * 1024,
        unwrittenBytesMax: 4 * 1024 * 1024,
        limits: { eventsMax: 32_767, transactionBytesMax: 16 * 1024 * 1024 },
        tags: TAG_LIMITS,
        tracker: { newPermitsTimeoutMs: 120_000, blacklistedSendAfter: 1000 },
        checkSnapshotSequence: true,
        checkpointIntervalMs: 5000,
        replayBytesMax: 64 * 1024 * 1024,
        freeBytesMin: 0,
        otherDirectories: {},
        ...options.event
      },
      {
        fs: options.fs,
        store: options.store,
        sequencer,
        clock: this.clock,
        log: silentLogger,
        randomId: () => `id-${this.#ids++}`,
        onFatal: fatal
      }
    )
    const { cluster, router, administration } = singleNodeCluster({
      node: 'node-1',
      eventStore: this.eventStore,
      consensus: sequencer,
      clock: this.clock
    })
    this.cluster = cluster
    this.router = router
    this.contexts = administration
  }

  /** Creates a fixture without starting it, for tests that expect startup to fail. */
  static unopened(options: StoreFixtureOptions): StoreFixture {
    return new StoreFixture(options)
  }

  /** Starts the node, and initializes it if it is new. */
  static async open(options: StoreFixtureOptions): Promise<StoreFixture> {
    const fixture = new StoreFixture(options)
    await fixture.cluster.open()
    await fixture.contexts.initialise(['default'])
    return fixture
  }

  get store(): ContextStore {
    return this.eventStore.get('default')
  }

  async readAggregate(
    aggregateId: string,
    allowSnapshots = false,
    initialSequence = 0,
    maxSequence = 0
  ): Promise<Buffer[]> {
    const read: Buffer[] = []
    for await (const events of this.store.feature(aggregateFeature).events({
      aggregateId,
      initialSequence,
      maxSequence,
      allowSnapshots
    })) {
      read.push(...events.map(event => Buffer.from(event)))
    }
    return read
  }

  /** Reads all events from a token on, as a tracker would. */
  async readStream(fromToken = 0): Promise<Buffer[]> {
    const read: Buffer[] = []
    const cursor = this.store.state.segments.cursor(fromToken)
    for (;;) {
      const run = await cursor.next(1000, 1024 * 1024)
      if (run.events.length === 0) break
      if (run.firstToken !== fromToken + read.length)
        throw new Error(`token ${run.firstToken} after ${fromToken + read.length - 1}`)
      read.push(...run.events.map(event => Buffer.from(event)))
    }
    cursor.close()
    return read
  }
}

export function event(
  aggregateIdentifier: string,
  aggregateSequenceNumber: number,
  timestamp = 1000,
  text = ''
): Buffer {
  return encodeMessage(Event, {
    messageIdentifier: `${aggregateIdentifier}/${aggregateSequenceNumber}`,
    aggregateIdentifier,
    aggregateSequenceNumber,
    aggregateType: aggregateIdentifier === '' ? '' : 'Order',
    timestamp,
    payload: { type: 'Happened', revision: '1', data: Buffer.from(text) },
    metaData: {},
    snapshot: false
  })
}
