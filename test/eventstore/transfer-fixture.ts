import type { CommittedEntry, GroupPosition, StateMachine, StateSource } from '../../src/consensus/index.js'
import { builtInFeatures } from '../../src/eventstore/assemble.js'
import { type ConfiguredFeature, FeatureSet } from '../../src/eventstore/core/feature-set.js'
import type { StateSchema } from '../../src/eventstore/core/state-schema.js'
import {
  aggregateFeature,
  assembleEventStore,
  type ContextStore,
  type EventStore,
  type EventStoreOptions,
  type Sequencer,
  scheduleFeature,
  snapshotFeature,
  streamFeature
} from '../../src/eventstore/index.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import type { FileSystem, KeyValueStore, ReadWorkers } from '../../src/storage/index.js'
import { SeededRandom } from '../../src/storage/testing.js'
import { loneReplicaManager } from '../support/replica-manager.js'
import { aggregateEvents } from '../support/store-calls.js'
import { TAG_LIMITS } from '../support/tag-limits.js'
import { event } from './store-fixture.js'

export const GROUP = 7
const FEATURE_OPTIONS = { tags: TAG_LIMITS, checkSnapshotSequence: true }
/** The schema of the built-in features. */
export const SCHEMA: StateSchema = new FeatureSet(Object.values(builtInFeatures(FEATURE_OPTIONS)))
const DEFINITION = { name: 'default', contextId: 3, group: GROUP, directory: 'default' }
export const AGGREGATES = Array.from({ length: 12 }, (_, i) => `aggregate-${i}`)
const MEMBERSHIP = {
  self: 1,
  conf: { voters: [1, 2], learners: [], outgoing: [], learnersNext: [], autoLeave: false },
  members: []
}

/** The committed entries of a group. They survive when members stop or crash. */
export class GroupHistory {
  readonly entries: CommittedEntry[] = []

  get lastIndex(): number {
    return this.entries.length
  }

  add(data: Buffer): CommittedEntry {
    const entry = { index: this.entries.length + 1, term: 1 + Math.floor(this.entries.length / 100), data }
    this.entries.push(entry)
    return entry
  }
}

/** Applies the entries of the history in order. Proposals commit immediately. */
class HistorySequencer implements Sequencer {
  readonly replayBytes = 0
  position: GroupPosition = { index: 0, term: 0 }
  machine: StateMachine | undefined
  #queue: Promise<unknown> = Promise.resolve()
  #isHalted = false

  constructor(
    private readonly history: GroupHistory,
    private readonly known: () => number,
    private readonly isLeader: boolean
  ) {}

  async open() {
    return []
  }

  async start(_group: number, machine: StateMachine, applied: GroupPosition): Promise<void> {
    this.machine = machine
    this.#isHalted = false
    this.position = applied
    machine.leaderChanged?.(this.isLeader)
    await this.follow(this.known())
  }

  propose(_group: number, data: Buffer): Promise<unknown> {
    return this.follow(this.history.add(data).index)
  }

  /** Applies the entries up to `index`, and returns the result of the last one. */
  follow(index: number): Promise<unknown> {
    const following = this.#queue.then(() => this.#apply(index))
    this.#queue = following.catch(() => {})
    return following
  }

  /** Runs a task while no entries are applied. */
  pause(task: () => Promise<void>): Promise<void> {
    const paused = this.#queue.then(task)
    this.#queue = paused.catch(() => {})
    return paused
  }

  halt(): void {
    this.#isHalted = true
  }
  remove(): void {}
  checkpointed(): void {}
  applied(): GroupPosition {
    return this.position
  }
  async close(): Promise<void> {
    await this.#queue
  }

  async #apply(upTo: number): Promise<unknown> {
    let result: unknown
    while (!this.#isHalted && this.position.index < upTo) {
      const entry = this.history.entries[this.position.index]!
      await this.machine!.prepare(entry.data)
      result = this.machine!.apply(entry)
      this.position = { index: entry.index, term: entry.term, membership: MEMBERSHIP }
      await this.machine!.endBatch()
    }
    return result
  }
}

export interface MemberOptions {
  readonly fs: FileSystem
  readonly store: KeyValueStore
  readonly directory: string
  readonly history: GroupHistory
  /** The last index in this member's own log at startup. */
  readonly known?: number
  /** Whether the member is the leader. Defaults to true. */
  readonly isLeader?: boolean
  readonly dcb?: boolean
  readonly event?: Partial<EventStoreOptions>
  /** Features to add after the built-in ones. */
  readonly features?: readonly ConfiguredFeature[]
  readonly onFatal?: (error: unknown) => void
  readonly readWorkers?: ReadWorkers
}

/** The event store of one member, with one context. The test provides the log of its group. */
export class Member {
  readonly clock = new ManualClock()
  readonly eventStore: EventStore
  readonly sequencer: HistorySequencer
  readonly manager = loneReplicaManager()
  #ids = 0

  private constructor(readonly options: MemberOptions) {
    this.sequencer = new HistorySequencer(options.history, () => options.known ?? 0, options.isLeader ?? true)
    this.eventStore = assembleEventStore(
      {
        directory: options.directory,
        suffix: '.events',
        segmentBytesMax: 8 * 1024,
        tailBytesMax: 16 * 1024,
        readCacheBytesMax: 1024 * 1024,
        unwrittenBytesMax: 4 * 1024 * 1024,
        limits: { eventsMax: 32_767, transactionBytesMax: 16 * 1024 * 1024 },
        tracker: { newPermitsTimeoutMs: 120_000, blacklistedSendAfter: 1000 },
        ...FEATURE_OPTIONS,
        checkpointIntervalMs: 5000,
        replayBytesMax: 64 * 1024 * 1024,
        freeBytesMin: 0,
        otherDirectories: {},
        ...options.event
      },
      {
        fs: options.fs,
        store: options.store,
        sequencer: this.sequencer,
        clock: this.clock,
        log: silentLogger,
        randomId: () => `id-${this.#ids++}`,
        getManager: () => this.manager,
        readWorkers: options.readWorkers,
        onFatal: error => options.onFatal?.(error)
      },
      [
        ...Object.values(builtInFeatures({ ...FEATURE_OPTIONS, ...options.event })),
        ...(options.features ?? [])
      ]
    )
  }

  static async open(options: MemberOptions): Promise<Member> {
    const member = new Member(options)
    await member.eventStore.open()
    await member.eventStore.openContext({ ...DEFINITION, dcb: options.dcb ?? false })
    return member
  }

  get store(): ContextStore {
    return this.eventStore.get('default')
  }

  get machine(): StateMachine {
    return this.sequencer.machine!
  }

  get transfer() {
    return this.machine.transfer!
  }

  checkpoint(): Promise<void> {
    return this.eventStore.checkpointer.run()
  }

  deleteContext(): Promise<void> {
    return this.eventStore.removal.eraseContext(DEFINITION)
  }

  close(): Promise<void> {
    return this.eventStore.close()
  }
}

export interface TransferStats {
  readonly chunks: number
  readonly bytes: number
}

export class TransferInterruptedError extends Error {
  override readonly name = 'TransferInterruptedError'
}

/** Transfers the newest state from one member to another. With `breakAt`, the stream is interrupted after that many chunks. */
export async function transferState(
  from: Member,
  to: Member,
  options: { breakAt?: number; needsProof?: boolean; onChunk?: (chunk: number) => Promise<void> } = {}
): Promise<TransferStats> {
  const source = await from.transfer.openSource()
  try {
    return await receive(source, to, options)
  } finally {
    source.release()
  }
}

export async function receive(
  source: StateSource,
  to: Member,
  options: { breakAt?: number; needsProof?: boolean; onChunk?: (chunk: number) => Promise<void> } = {}
): Promise<TransferStats> {
  const sink = await to.transfer.openSink({ needsProof: options.needsProof === true })
  const stats = { chunks: 0, bytes: 0 }
  try {
    const have = await sink.begin(source.manifest)
    for await (const chunk of source.chunks(have)) {
      if (stats.chunks === options.breakAt) throw new TransferInterruptedError('the stream was interrupted')
      await options.onChunk?.(stats.chunks)
      await sink.write(chunk)
      stats.chunks++
      stats.bytes += chunk.length
    }
    if (options.breakAt !== undefined && stats.chunks <= options.breakAt)
      throw new TransferInterruptedError('before the commit')
    await to.sequencer.pause(async () => {
      await sink.commit(source.position)
      to.sequencer.position = source.position
    })
    return stats
  } catch (error) {
    await sink.abort()
    throw error
  }
}

/** Runs a mixed workload: appends events and snapshots, schedules and cancels events, and advances a persistent stream. */
export async function runWorkload({ store, clock }: Member, rounds: number, seed = 1): Promise<void> {
  const random = new SeededRandom(seed)
  for (let round = 0; round < rounds; round++) {
    const id = AGGREGATES[random.below(AGGREGATES.length)]!
    const next = (await store.feature(aggregateFeature).highestSequence(id)) + 1
    const count = 1 + random.below(3)
    const payload = 'x'.repeat(random.below(600))
    await store
      .feature(aggregateFeature)
      .append(Array.from({ length: count }, (_, i) => event(id, next + i, 1000 + round, payload)))
    if (random.chance(0.1))
      await store.feature(snapshotFeature).append(event(id, random.below(next + count), 1000, 'snapshot'))
    if (random.chance(0.1)) {
      const token = await store.feature(scheduleFeature).schedule(clock.now() + 1e9 + round, event('', 0))
      if (random.chance(0.3)) await store.feature(scheduleFeature).cancel(token)
    }
  }
  await useStream(store, `stream-${seed % 2}`, 2 + seed)
}

async function useStream(store: ContextStore, id: string, segments: number): Promise<void> {
  const streams = store.feature(streamFeature)
  const definition = { name: id, policy: '', parameters: [], filter: '' }
  await streams.propose({ kind: 'create', id, definition, segments: 2, position: -1, streamsMax: 2 })
  const { generation } = store.state.stateOf(streamFeature).records.get(id)!
  await streams.propose({
    kind: 'progress',
    id,
    progress: [{ generation, segment: 0, position: store.lastToken() }]
  })
  await streams.propose({ kind: 'update', id, name: '', segments })
}

/** Returns all of a context's content that is visible to clients. */
export async function contentOf({ store }: Member, aggregateIds: readonly string[]): Promise<unknown> {
  const aggregates: Record<string, unknown> = {}
  for (const id of aggregateIds) {
    const events: string[] = []
    const request = { aggregateId: id, initialSequence: 0, maxSequence: 0 }
    for await (const run of store.feature(aggregateFeature).events(request)) events.push(...run.map(text))
    const withSnapshot: string[] = []
    for await (const run of aggregateEvents(store, { ...request, allowSnapshots: true }))
      withSnapshot.push(...run.map(text))
    const snapshots = await store.feature(snapshotFeature).list(id, 0, Number.MAX_SAFE_INTEGER, 0)
    const highest = await store.feature(aggregateFeature).highestSequence(id)
    aggregates[id] = { events, withSnapshot, snapshots: snapshots.map(text), highest }
  }
  const stream = await streamOf(store)
  const tokens: number[] = []
  for (const instant of [0, 1000, 1010, 1050, 1100, 1500, 5000]) tokens.push(await store.tokenAt(instant))
  return {
    aggregates,
    stream,
    tokens,
    streams: [
      store.state.stateOf(streamFeature).save(),
      Object.fromEntries(store.state.stateOf(streamFeature).records)
    ],
    first: store.firstToken(),
    last: store.lastToken(),
    due: await store.state.stateOf(scheduleFeature).stored.due(Number.MAX_SAFE_INTEGER, 10_000),
    counts: [store.feature(snapshotFeature).count, store.feature(scheduleFeature).count]
  }
}

export async function streamOf(store: ContextStore, fromToken = 0): Promise<string[]> {
  const read: string[] = []
  const cursor = store.state.segments.cursor(fromToken)
  for (;;) {
    const run = await cursor.next(1000, 1024 * 1024)
    if (run.events.length === 0) break
    read.push(...run.events.map(text))
  }
  cursor.close()
  return read
}

function text(event: Buffer): string {
  return event.toString('latin1')
}
