import { sleep } from '../../kernel/index.js'
import { StorageCorruptionError } from '../../storage/index.js'
import { GrpcStatus, ServerError } from '../../wire/index.js'
import type { AppendLimits } from './append/append-limits.js'
import type { ContextState } from './context-state.js'
import { ContextStats } from './context-stats.js'
import type { EntryHeader } from './entry.js'
import type { ContextOptions } from './event-store-options.js'
import type { StoreCore } from './feature.js'
import type { FeatureInstances } from './feature-set.js'
import { EventTracker, type TrackerSink } from './read/event-tracker.js'
import { type Caller, Pace, SearchTurns } from './read/pace.js'
import { type EventReader, ReadersAhead } from './read/readers-ahead.js'
import { awaitStreamStart } from './read/stream-start.js'
import { ReplaceableState, SelectedState } from './state/replaceable-state.js'
import { readError, throwIfRefused, writeError } from './storage-error.js'

/** A new group agrees on its feature version within a second or two. */
const FEATURE_VERSION_WAIT_MS = 5000
const FEATURE_VERSION_POLL_MS = 50

/** One context as clients see it, without a transport. It reads events by token; all other operations belong to a `feature`. */
export class ContextStore implements StoreCore {
  readonly name: string
  readonly options: ContextOptions
  readonly stats: ContextStats
  readonly searchTurns: SearchTurns
  readonly readersAhead: ReadersAhead = new ReadersAhead(this)
  readonly #trackers = new Set<EventTracker>()
  /** The open streams of features. */
  readonly #otherReaders = new Set<EventReader>()
  readonly #apis: FeatureInstances<unknown>
  readonly #streams = new AbortController()
  readonly #state: ReplaceableState<ContextState>
  #damage: string | undefined

  constructor(
    state: ContextState,
    /** The reason why writes are refused now, for example a nearly full disk; undefined when they are accepted. */
    private readonly refuseWrites: () => string | undefined
  ) {
    this.options = state.options
    this.name = state.options.name
    this.stats = new ContextStats(state.options.clock, state.options.metricsWindowMs)
    this.#state = new ReplaceableState(state, error => this.#readFailed(error))
    this.searchTurns = new SearchTurns(this)
    this.#apis = state.features.instances()
    for (const feature of state.features.all) {
      const own = new SelectedState(this.#state, context => context.stateOf(feature))
      this.#apis.add(feature, feature.serve(this, own, this.#apis.needsOf(feature)))
    }
  }

  /** Returns the public API of a feature, as in `store.feature(snapshotFeature).append(snapshot)`. It outlives state transfers. */
  feature<Api>(feature: { readonly name: string; serve(...args: never[]): Api }): Api {
    return this.#apis.get(feature) as Api
  }

  get state(): ContextState {
    return this.#state.current
  }

  get featureVersion(): number {
    return this.state.featureVersion
  }

  get limits(): AppendLimits {
    return this.options.limits
  }

  /** Describes damaged data that a read or a scrub has found. Only reads that need this data fail. */
  get damage(): string | undefined {
    const [corrupt] = this.state.segments.integrity.corrupt
    return corrupt === undefined
      ? this.#damage
      : `Event segment ${corrupt.path} is damaged: ${corrupt.reason}`
  }

  get trackers(): ReadonlySet<EventTracker> {
    return this.#trackers
  }

  /** The open event streams of both kinds. */
  get readers(): EventReader[] {
    return [...this.#trackers, ...this.#otherReaders]
  }

  addReader(reader: EventReader, fromToken: number): () => void {
    this.#otherReaders.add(reader)
    void this.readersAhead.check(reader, fromToken)
    return () => this.#otherReaders.delete(reader)
  }

  pace(caller: Caller): Pace {
    return new Pace(caller, this.options.clock, this.searchTurns)
  }

  get streamsEnded(): AbortSignal {
    return this.#streams.signal
  }

  firstToken(): number {
    return this.state.segments.firstToken
  }

  async currentLastToken(): Promise<number> {
    await this.caughtUp()
    return this.lastToken()
  }

  lastToken(): number {
    return this.state.segments.nextToken - 1
  }

  async tokenAt(instantMs: number): Promise<number> {
    await this.caughtUp()
    return this.#state.read(state => state.tokenAt(instantMs))
  }

  /** EventStore.ListEvents: a token before the first stored event means the first stored event. */
  track(fromToken: number, sink: TrackerSink): EventTracker {
    const source = {
      nextToken: () => this.state.segments.nextToken,
      cursor: (from: number) => this.state.segments.cursor(from),
      tail: this.options.tail,
      clock: this.options.clock
    }
    const start = Math.max(fromToken, this.state.segments.firstToken)
    const toCaller: TrackerSink = {
      clientId: sink.clientId,
      purpose: sink.purpose,
      send: message => sink.send(message),
      hasRoomFor: bytes => sink.hasRoomFor?.(bytes) ?? true,
      end: error => sink.end(error === undefined ? undefined : this.#readFailed(error))
    }
    const tracker = new EventTracker(source, toCaller, this.options.tracker, start, () =>
      this.#trackers.delete(tracker)
    )
    this.#trackers.add(tracker)
    void this.readersAhead.check(tracker, start)
    if (this.#state.isBeingReplaced) tracker.hold()
    else if (start < this.state.segments.nextToken) void this.#startWhenCurrent(tracker)
    // The call was opened before `endStreams`, but its first request arrives only now.
    if (this.streamsEnded.aborted) tracker.close()
    return tracker
  }

  /** Reads wait and streams pause until the returned function is called with the new state. */
  beginReplacement(): (state: ContextState) => void {
    const finish = this.#state.beginReplacement()
    for (const tracker of this.#trackers) tracker.hold()
    return state => {
      finish(state)
      for (const tracker of this.#trackers) tracker.release()
      this.options.tail.notify()
    }
  }

  /** Ends every open stream with OK. Running reads and later calls are refused. */
  closeStreams(reason = `Context ${this.name} is being removed or the server is stopping`): void {
    this.#state.close(reason)
    this.endStreams()
  }

  /** Ends every open stream with OK. Appends are still accepted until another node leads. */
  endStreams(): void {
    this.#streams.abort()
    for (const tracker of [...this.#trackers]) tracker.close()
  }

  caughtUp(): Promise<void> | undefined {
    const { sequencer, group } = this.options
    const isLeaderlessBackup = () => sequencer.isLeaderlessBackup?.(group) === true
    if (isLeaderlessBackup()) return undefined
    return sequencer.readBarrier?.(group).catch((error: unknown) => {
      if (!isLeaderlessBackup()) throw error
    })
  }

  /** See `LiveState.read`. */
  read<T>(read: (state: ContextState) => Promise<T>): Promise<T> {
    return this.#state.read(read)
  }

  /** See `LiveState.readPieces`. */
  readPieces<T>(read: (state: ContextState) => AsyncIterable<T>): AsyncGenerator<T> {
    return this.#state.readPieces(read)
  }

  header(kind: number): EntryHeader {
    return { kind, contextId: this.options.contextId, storedAtMs: this.options.clock.now() }
  }

  async propose(entry: Buffer): Promise<unknown> {
    throwIfRefused(this.#state.refusal)
    const refusal = this.refuseWrites()
    if (refusal !== undefined) throw new ServerError('AXONIQ-9100', refusal)
    try {
      return await this.options.sequencer.propose(this.options.group, entry)
    } catch (error) {
      throw writeError(error)
    }
  }

  async requireFeatureVersion(version: number, subject: string): Promise<void> {
    for (let waitedMs = 0; this.featureVersion < version; waitedMs += FEATURE_VERSION_POLL_MS) {
      if (waitedMs >= FEATURE_VERSION_WAIT_MS)
        throw new ServerError(
          'AXONIQ-2311',
          `${subject} cannot be used in context ${this.name} yet: one of its nodes runs an older version of Myelin, or has not reported its version. Nothing was changed. Update and start all its nodes; "myelin cluster" lists them`,
          { status: GrpcStatus.FAILED_PRECONDITION }
        )
      await sleep(this.options.clock, FEATURE_VERSION_POLL_MS)
    }
  }

  async #startWhenCurrent(tracker: EventTracker): Promise<void> {
    tracker.hold()
    await awaitStreamStart(this, () => this.#trackers.has(tracker))
    if (!this.#state.isBeingReplaced) tracker.release()
  }

  /** Reports damaged data to the client, and, unless a repair takes care of it, in the health of the node until a restart. */
  #readFailed(error: unknown): unknown {
    if (error instanceof StorageCorruptionError && this.damage === undefined) this.#damage = error.message
    return readError(error)
  }
}
