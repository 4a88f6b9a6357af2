import { type ClusterAdministration, MarkerFiles } from '../../src/cluster/index.js'
import type { ContextStore, EventStoreOptions } from '../../src/eventstore/index.js'
import { ManualClock, silentLogger, systemClock } from '../../src/kernel/index.js'
import type { FileSystem, KeyValueStore } from '../../src/storage/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'
import { Event } from '../../src/wire/generated/event.js'
import { encodeMessage, type Interception } from '../../src/wire/index.js'
import { aggregateEvents } from '../support/store-calls.js'
import { VirtualNode } from '../support/virtual-node.js'

/** Shared by all nodes of a test, so that no two clusters have the same id. */
let clusterIds = 0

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

/** A node without peers, on a manual clock and a disk that the test provides. */
export class StoreFixture extends VirtualNode {
  readonly clock: ManualClock
  /** Stands for the plugins of the contexts. */
  interception: Pick<Interception, 'repeat'> | undefined
  readonly contexts: ClusterAdministration = this.administration

  private constructor(options: StoreFixtureOptions) {
    const clock = new ManualClock()
    let ids = 0
    super({
      name: 'node-1',
      fs: options.fs,
      store: options.store,
      clock,
      log: silentLogger,
      randomId: () => `id-${ids++}`,
      onFatal: error => options.onFatal?.(error),
      getInterception: () => this.interception,
      description: { disk: 1 },
      journal: {
        directory: `${options.directory}/log`,
        clock: systemClock,
        fileBytes: options.journalFileBytes ?? 1024 * 1024,
        ...(options.newIdentity && { newIdentity: options.newIdentity })
      },
      consensus: { runtime: { defer: task => setImmediate(task) } },
      events: {
        directory: `${options.directory}/events`,
        unwrittenBytesMax: 4 * 1024 * 1024,
        limits: { eventsMax: 32_767, transactionBytesMax: 16 * 1024 * 1024 },
        freeBytesMin: 0,
        ...options.event
      },
      cluster: {
        randomId: () => `cluster-${clusterIds++}`,
        markers: new MarkerFiles(new FaultyFileSystem({ seed: 1 }), '/'),
        exit: (_reason, error) => {
          throw error
        }
      }
    })
    this.clock = clock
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
    for await (const events of aggregateEvents(this.store, {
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
