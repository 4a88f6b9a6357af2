import type { Clock } from '../kernel/index.js'
import { StorageDamagedError } from '../storage/index.js'
import { checkEvents, markSnapshot, ServerError, scanEvent } from '../wire/index.js'
import {
  type AppendLimits,
  checkAggregate,
  checkAggregates,
  checkSize,
  mayExist
} from './append/append-limits.js'
import { type Reserved, SequenceCheck } from './append/sequence-check.js'
import { scanFrames } from './append/transaction-scan.js'
import { type ContextState, conflictOf } from './context-state.js'
import { ContextStats } from './context-stats.js'
import {
  CHECK_IN_ENTRY,
  decodeAppendBody,
  EntryKind,
  encodeAppendEntry,
  encodeEntry,
  encodeScheduleBody,
  encodeTokenBody,
  entryBody
} from './entry.js'
import type { Sequencer } from './ports.js'
import type { AggregateEventsRequest } from './read/aggregate-reader.js'
import { EventTracker, type TrackerOptions, type TrackerSink } from './read/event-tracker.js'
import { searchToken } from './read/token-search.js'
import { ReplaceableState } from './state/replaceable-state.js'
import { readError, writeError } from './storage-error.js'

/** Schedule tokens are never longer. A longer one is treated like any unknown token, which is no error. */
const TOKEN_CHARACTERS_MAX = 255

export interface ContextStoreOptions {
  readonly group: number
  readonly limits: AppendLimits
  readonly tracker: TrackerOptions
  readonly checkSnapshotSequence: boolean
  readonly clock: Clock
  readonly metricsWindowMs?: number | undefined
  readonly randomId: () => string
  /** The reason why writes are refused now, for example a nearly full disk; undefined when they are accepted. */
  readonly refuseWrites: () => string | undefined
}

/** The operations of the services EventStore and EventScheduler on one context, without their transport. */
export class ContextStore {
  readonly #sequences: SequenceCheck
  readonly #trackers = new Set<EventTracker>()
  readonly stats: ContextStats
  #streamsEnded = false
  #damage: string | undefined
  readonly #state: ReplaceableState

  constructor(
    readonly name: string,
    state: ContextState,
    private readonly sequencer: Sequencer,
    private readonly options: ContextStoreOptions
  ) {
    this.stats = new ContextStats(options.clock, options.metricsWindowMs)
    this.#state = new ReplaceableState(state, error => this.#readFailed(error))
    this.#sequences = new SequenceCheck({
      index: () => this.state.index,
      caughtUp: () => this.#caughtUp()
    })
  }

  get state(): ContextState {
    return this.#state.current
  }

  get limits(): AppendLimits {
    return this.options.limits
  }

  /** Describes damaged data that a read has found. Only reads that need this data fail. */
  get damage(): string | undefined {
    return this.#damage
  }

  get trackers(): ReadonlySet<EventTracker> {
    return this.#trackers
  }

  /** EventStore.AppendEvent: stores the whole transaction or nothing. When it resolves, the events are durable and visible. */
  async append(events: readonly Buffer[]): Promise<void> {
    if (events.length === 0) return
    const bytes = events.reduce((sum, event) => sum + event.length, 0)
    throwIf(checkSize(events.length, bytes, this.options.limits))
    checkEvents(events)
    const entry = encodeAppendEntry(this.#header(EntryKind.append), events)
    const scan = scanFrames(decodeAppendBody(entryBody(entry)).frames, events.length)
    throwIf(checkAggregates(scan) ?? conflictOf(scan))
    const reserving = this.#sequences.reserve(scan)
    const reserved = reserving instanceof Promise ? await reserving : reserving
    this.state.scans.set(entry, scan)
    await this.#proposeAppend(entry, reserved)
  }

  /** EventStore.AppendSnapshot */
  async appendSnapshot(event: Buffer): Promise<void> {
    const head = scanEvent(event)
    checkEvents([event])
    throwIf(checkSize(1, event.length, this.options.limits))
    throwIf(checkAggregate(head.aggregateIdentifier, head.sequenceNumber))
    const isChecked = this.options.checkSnapshotSequence || this.state.rules < CHECK_IN_ENTRY
    const kind = isChecked ? EntryKind.snapshot : EntryKind.uncheckedSnapshot
    throwIf(await this.#propose(encodeEntry(this.#header(kind), event)))
  }

  /** EventStore.ListAggregateEvents, in pieces. A read from 0 that allows snapshots begins with the newest snapshot. */
  async *aggregateEvents(request: AggregateEventsRequest): AsyncGenerator<Buffer[]> {
    if (!mayExist(request.aggregateId)) return
    await this.#caughtUp()
    const { aggregateId, maxSequence } = request
    const to = maxSequence === 0 ? Number.MAX_SAFE_INTEGER : maxSequence
    let from = Math.max(0, request.initialSequence)
    if (request.allowSnapshots && from === 0) {
      const snapshot = await this.#state.read(state => state.snapshots.newest(aggregateId, to))
      if (snapshot !== undefined) {
        yield [markSnapshot(snapshot.event)]
        from = snapshot.sequenceNumber + 1
      }
    }
    yield* this.#state.aggregateEvents({ aggregateId, from, to })
  }

  /** EventStore.ListAggregateSnapshots: newest first; `limit` ≤ 0 is unlimited. */
  async aggregateSnapshots(aggregateId: string, from: number, to: number, limit: number): Promise<Buffer[]> {
    if (!mayExist(aggregateId)) return []
    await this.#caughtUp()
    const range = { from: Math.max(0, from), to, limit: limit > 0 ? limit : Number.MAX_SAFE_INTEGER }
    const snapshots = await this.#state.read(state => state.snapshots.range(aggregateId, range))
    return snapshots.map(snapshot => markSnapshot(snapshot.event))
  }

  /** EventStore.ReadHighestSequenceNr: −1 for an unknown aggregate. */
  async highestSequence(aggregateId: string): Promise<number> {
    await this.#caughtUp()
    const known = this.state.index.highestSequence(aggregateId)
    if (known !== undefined) return known
    return this.#state.read(async ({ index }) => {
      await index.load([aggregateId])
      const loaded = index.highestSequence(aggregateId)
      index.trim()
      return loaded ?? -1
    })
  }

  firstToken(): number {
    return this.state.segments.firstToken
  }

  /** EventStore.GetLastToken: −1 for an empty store. */
  async currentLastToken(): Promise<number> {
    await this.#caughtUp()
    return this.lastToken()
  }

  /** The last token that this node has applied; −1 for an empty store. */
  lastToken(): number {
    return this.state.segments.nextToken - 1
  }

  /** Token of the first event whose timestamp is at least `instantMs`; the next token when all are older; −1 when empty. */
  async tokenAt(instantMs: number): Promise<number> {
    await this.#caughtUp()
    return this.#state.read(state => searchToken(state, instantMs))
  }

  /** EventStore.ListEvents: a token before the first stored event means the first stored event. */
  track(fromToken: number, sink: TrackerSink): EventTracker {
    const source = {
      nextToken: () => this.state.segments.nextToken,
      cursor: (from: number) => this.state.segments.cursor(from),
      tail: this.state.tail,
      clock: this.options.clock
    }
    const start = Math.max(fromToken, this.state.segments.firstToken)
    const toCaller: TrackerSink = {
      clientId: sink.clientId,
      send: message => sink.send(message),
      hasRoomFor: bytes => sink.hasRoomFor?.(bytes) ?? true,
      end: error => sink.end(error === undefined ? undefined : this.#readFailed(error))
    }
    const tracker = new EventTracker(source, toCaller, this.options.tracker, start, () =>
      this.#trackers.delete(tracker)
    )
    this.#trackers.add(tracker)
    if (this.#state.isBeingReplaced) tracker.hold()
    // The call was opened before `endStreams`, but its first request arrives only now.
    if (this.#streamsEnded) tracker.close()
    return tracker
  }

  /** EventScheduler.ScheduleEvent and RescheduleEvent; returns the token of the new entry. */
  async schedule(dueMs: number, event: Buffer, replaces = ''): Promise<string> {
    const { isDomainEvent, aggregateIdentifier, sequenceNumber } = scanEvent(event)
    checkEvents([event])
    throwIf(checkSize(1, event.length, this.options.limits))
    if (isDomainEvent) throwIf(checkAggregate(aggregateIdentifier, sequenceNumber))
    const token = this.options.randomId()
    const known = replaces.length > TOKEN_CHARACTERS_MAX ? '' : replaces
    const body = encodeScheduleBody({ token, replaces: known, dueMs, event })
    await this.#propose(encodeEntry(this.#header(EntryKind.schedule), ...body))
    return token
  }

  /** EventScheduler.CancelScheduledEvent: an unknown token is no error. */
  async cancelSchedule(token: string): Promise<void> {
    await this.#propose(encodeEntry(this.#header(EntryKind.cancelSchedule), encodeTokenBody(token)))
  }

  /** Publishes a due event now. Resolves with the reason when it can never be published. */
  async fireSchedule(token: string): Promise<ServerError | undefined> {
    const result = await this.#propose(
      encodeEntry(this.#header(EntryKind.fireSchedule), encodeTokenBody(token))
    )
    if (result instanceof ServerError) return result
    this.stats.appends.rate.mark()
    return undefined
  }

  /** Reads wait and streams pause until the returned function is called with the new state. */
  beginReplacement(): (state: ContextState) => void {
    const finish = this.#state.beginReplacement()
    for (const tracker of this.#trackers) tracker.hold()
    return state => {
      finish(state)
      for (const tracker of this.#trackers) tracker.release()
      state.tail.notify()
    }
  }

  /** Ends every open stream with OK. Running reads and later calls are refused. */
  closeStreams(): void {
    this.#state.close(`Context ${this.name} is being removed or the server is stopping`)
    this.endStreams()
  }

  /** Ends every open stream with OK. Appends are still accepted until another node leads. */
  endStreams(): void {
    this.#streamsEnded = true
    for (const tracker of [...this.#trackers]) tracker.close()
  }

  async #proposeAppend(entry: Buffer, reserved: Reserved): Promise<void> {
    let failed = true
    try {
      throwIf(await this.#propose(entry))
      failed = false
    } finally {
      this.#sequences.release(reserved, failed)
    }
  }

  /**
   * A read shows everything that any node confirmed before the read began. Only tracking streams do not wait for this. A backup node
   * without a leader answers from its own copy.
   */
  #caughtUp(): Promise<void> | undefined {
    const { sequencer } = this
    const { group } = this.options
    const isLeftAlone = () => sequencer.isLeftAlone?.(group) === true
    if (isLeftAlone()) return undefined
    return sequencer.readBarrier?.(group).catch((error: unknown) => {
      if (!isLeftAlone()) throw error
    })
  }

  #header(kind: number): { kind: number; contextId: number; storedAtMs: number } {
    return { kind, contextId: this.state.options.contextId, storedAtMs: this.options.clock.now() }
  }

  async #propose(entry: Buffer): Promise<unknown> {
    throwIf(this.#state.refusal)
    const refusal = this.options.refuseWrites()
    if (refusal !== undefined) throw new ServerError('AXONIQ-9100', refusal)
    try {
      return await this.sequencer.propose(this.options.group, entry)
    } catch (error) {
      throw writeError(error)
    }
  }

  /** Reports damaged data to the client, and in the health of the node until a restart. */
  #readFailed(error: unknown): unknown {
    if (error instanceof StorageDamagedError) this.#damage ??= error.message
    return readError(error)
  }
}

function throwIf(result: unknown): void {
  if (result instanceof ServerError) throw result
}
