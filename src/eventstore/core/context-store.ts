import { sleep } from '../../kernel/index.js'
import {
  EventDeletedError,
  StorageBusyError,
  StorageCorruptionError,
  StorageFullError
} from '../../storage/index.js'
import { GrpcStatus, ServerError } from '../../wire/index.js'
import type { AppendLimits } from './append/append-limits.js'
import type { ContextState } from './context-state.js'
import { ContextStats } from './context-stats.js'
import type { EntryHeader } from './entry.js'
import type { ContextOptions } from './event-store-options.js'
import type { ApiServices, QuotaRule } from './feature.js'
import type { FeatureInstances } from './feature-set.js'
import { FENCED_OFF, type InterceptorFence, pluginsChangedError } from './interceptor-fence.js'
import { type Cancellable, SearchScheduler, TimeSlicer } from './pacing/time-slicer.js'
import { EventTimestamps } from './read/event-timestamps.js'
import { EventTracker, type EventTrackerSink } from './read/event-tracker.js'
import { type EventReader, OutOfRangeDetector } from './read/out-of-range-detector.js'
import { awaitCatchUpBeforeStreaming } from './read/stream-barrier.js'
import { LiveStateView, ReplaceableState } from './state/replaceable-state.js'
import { StorageQuota } from './storage-quota.js'
import { checkWrite } from './write-checks.js'

/** A new group normally agrees on its feature version within a second or two. */
const FEATURE_VERSION_WAIT_MS = 5000
const FEATURE_VERSION_POLL_MS = 50
const REFUSAL_REPORT_MS = 60_000

/** The transport-independent client API of one context. It implements reads by token; all other operations belong to features. */
export class ContextStore implements ApiServices {
  readonly name: string
  readonly options: ContextOptions
  readonly stats: ContextStats
  readonly searchScheduler: SearchScheduler
  readonly outOfRangeReaders: OutOfRangeDetector = new OutOfRangeDetector(this)
  readonly timestamps: EventTimestamps = new EventTimestamps(this)
  readonly quota: StorageQuota = new StorageQuota(this)
  hasGivenUpName = false
  readonly #trackers = new Set<EventTracker>()
  /** Open event streams that belong to features. */
  readonly #otherReaders = new Set<EventReader>()
  readonly #apis: FeatureInstances<unknown>
  readonly #streams = new AbortController()
  readonly #state: ReplaceableState<ContextState>
  #corruption: string | undefined
  #firstFeatureVersion: Promise<void> | undefined
  #appendRefusedMs = Number.NEGATIVE_INFINITY

  constructor(state: ContextState) {
    this.options = state.options
    this.name = state.options.name
    this.stats = new ContextStats(state.options.clock, state.options.metricsWindowMs)
    this.#state = new ReplaceableState(state, error => this.#readFailed(error))
    this.searchScheduler = new SearchScheduler(this)
    this.#apis = state.features.instances()
    for (const feature of state.features.inOpeningOrder) {
      const own = new LiveStateView(this.#state, context => context.stateOf(feature))
      this.#apis.add(feature, feature.serve(this, own, this.#apis.depsOf(feature)))
    }
  }

  /** Returns a feature's public API, as in `store.feature(snapshotFeature).append(snapshot)`. It survives state transfers. */
  feature<Api>(feature: { readonly name: string; serve(...args: never[]): Api }): Api {
    return this.#apis.get(feature) as Api
  }

  get state(): ContextState {
    return this.#state.current
  }

  get featureVersion(): number {
    return this.state.featureVersion
  }

  get fence(): InterceptorFence {
    return this.state.fence
  }

  get limits(): AppendLimits {
    return this.options.limits
  }

  /** Describes any corruption that a read or a scrub has found. Reads that do not touch the corrupt data still succeed. */
  get corruption(): string | undefined {
    const [corrupt] = this.state.segments.integrity.corrupt
    return corrupt === undefined
      ? this.#corruption
      : `Event segment ${corrupt.path} is corrupt: ${corrupt.reason}`
  }

  get trackers(): ReadonlySet<EventTracker> {
    return this.#trackers
  }

  /** All open event streams, both classic and DCB. */
  get readers(): EventReader[] {
    return [...this.#trackers, ...this.#otherReaders]
  }

  addReader(reader: EventReader, fromToken: number): () => void {
    this.#otherReaders.add(reader)
    void this.outOfRangeReaders.check(reader, fromToken)
    return () => this.#otherReaders.delete(reader)
  }

  createTimeSlicer(caller: Cancellable): TimeSlicer {
    return new TimeSlicer(caller, this.options.clock, this.searchScheduler)
  }

  createWriteSlicer(caller: Cancellable): TimeSlicer {
    const slicer = this.createTimeSlicer(caller)
    slicer.beforeRead = this.#beforeAppendReads
    return slicer
  }

  readonly #beforeAppendReads = (token: number): Promise<void> =>
    this.requireReadable(token).catch((error: unknown) => {
      this.#appendRefusedMs = this.options.clock.monotonicMs()
      throw error
    })

  get hasRefusedAppends(): boolean {
    return this.options.clock.monotonicMs() < this.#appendRefusedMs + REFUSAL_REPORT_MS
  }

  async requireReadable(token: number): Promise<void> {
    await this.state.segments.retention.probe(token)?.catch((error: unknown) => {
      // The read that follows handles the other errors, such as a segment that was replaced in the meantime.
      if (!(error instanceof ServerError)) return
      const message = `Nothing was stored, because this write needs event ${token}. ${error.message}`
      throw new ServerError(error.code, message, { cause: error })
    })
  }

  get streamsEnded(): AbortSignal {
    return this.#streams.signal
  }

  firstToken(): number {
    return this.state.segments.firstToken
  }

  async currentLastToken(): Promise<number> {
    await this.caughtUp()
    if (this.hasGivenUpName) throw this.#state.refusal
    return this.lastToken()
  }

  lastToken(): number {
    return this.state.segments.nextToken - 1
  }

  async tokenAt(instantMs: number): Promise<number> {
    await this.caughtUp()
    return this.#state.read(state => state.tokenAt(instantMs))
  }

  /** Opens an event stream at `fromToken`, inclusive, or at the first stored event if that is later (EventStore.ListEvents). */
  track(fromToken: number, sink: EventTrackerSink): EventTracker {
    const source = {
      nextToken: () => this.state.segments.nextToken,
      cursor: (from: number) => this.state.segments.cursor(from),
      tail: this.options.tail,
      clock: this.options.clock
    }
    const start = Math.max(fromToken, this.state.segments.firstToken)
    const toCaller: EventTrackerSink = {
      ...sink,
      end: error => sink.end(error === undefined ? undefined : this.#readFailed(error))
    }
    const tracker = new EventTracker(source, toCaller, this.options.tracker, start, () =>
      this.#trackers.delete(tracker)
    )
    this.#trackers.add(tracker)
    void this.outOfRangeReaders.check(tracker, start)
    if (this.#state.isBeingReplaced) tracker.hold()
    else if (start < this.state.segments.nextToken) void this.#startWhenCurrent(tracker)
    // The client may have opened the call before `endStreams` and sent its first request afterwards. Such a stream must end too.
    if (this.streamsEnded.aborted) tracker.close()
    return tracker
  }

  get contentGeneration(): number {
    return this.#state.generation
  }

  invalidateReads(): Promise<void> | undefined {
    this.#state.generation++
    for (const tracker of this.#trackers) tracker.reread()
    this.options.tail.scheduler.forgetShared()
    return this.options.manager.flushReaders(this.name)
  }

  /** Whether a state transfer is replacing the state, whose files may already be closed. */
  get isBeingReplaced(): boolean {
    return this.#state.isBeingReplaced
  }

  /** Blocks reads and pauses streams until the returned function is called with the new state. */
  beginReplacement(): (state: ContextState) => void {
    const finish = this.#state.beginReplacement()
    for (const tracker of this.#trackers) tracker.hold()
    return state => {
      finish(state)
      for (const tracker of this.#trackers) tracker.release()
      this.options.tail.notify()
    }
  }

  /** Ends every open stream, and rejects in-flight reads and later calls with `reason` (AXONIQ-6000). */
  closeStreams(reason = `Context ${this.name} is being removed or the server is stopping`): void {
    this.#state.close(reason)
    this.endStreams()
  }

  giveUpName(): void {
    this.hasGivenUpName = true
    this.closeStreams(
      `Context ${this.name} is being switched over. Try again; if this persists, see "myelin status"`
    )
  }

  /** The `reason` of `closeStreams`, once that has been called. */
  get closedReason(): string | undefined {
    return this.#state.refusal?.message
  }

  /** Ends every open stream; clients receive AXONIQ-1400. Appends are still accepted until another node becomes leader. */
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

  /** See `LiveState.readChunks`. */
  readChunks<T>(read: (state: ContextState) => AsyncIterable<T>): AsyncGenerator<T> {
    return this.#state.readChunks(read)
  }

  header(kind: number, interceptedBy = ''): EntryHeader {
    const { features, fence } = this.state
    const isIntercepted = features.isIntercepted[kind]
    if (isIntercepted && interceptedBy !== fence.key) throw pluginsChangedError(this.name)
    const { contextId, clock } = this.options
    return { kind, contextId, storedAtMs: clock.now(), epoch: isIntercepted ? fence.epoch : 0 }
  }

  async propose(entry: Buffer, rule: QuotaRule = 'limited'): Promise<unknown> {
    for (let refusal = checkWrite(this, rule); refusal !== undefined; refusal = checkWrite(this, rule)) {
      if (refusal instanceof ServerError) throw refusal
      await refusal
    }
    const { sequencer, group } = this.options
    const countedBytes = rule === 'exempt' ? 0 : entry.length
    this.quota.pendingBytes += countedBytes
    try {
      const result = await sequencer.propose(group, entry)
      if (result === FENCED_OFF) throw pluginsChangedError(this.name)
      return result
    } catch (error) {
      throw toWriteError(error)
    } finally {
      this.quota.pendingBytes -= countedBytes
    }
  }

  async requireFeatureVersion(version: number, subject: string): Promise<void> {
    for (let waitedMs = 0; this.featureVersion < version; waitedMs += FEATURE_VERSION_POLL_MS) {
      if (waitedMs >= FEATURE_VERSION_WAIT_MS)
        throw new ServerError(
          'AXONIQ-2311',
          `${subject} cannot be used in context ${this.name} yet: a node of the cluster runs an older version of Myelin, or has not reported its version. Nothing was changed. Upgrade and start all nodes ("myelin cluster" lists them)`,
          { status: GrpcStatus.FAILED_PRECONDITION }
        )
      await sleep(this.options.clock, FEATURE_VERSION_POLL_MS)
    }
  }

  awaitFirstFeatureVersion(): Promise<void> {
    this.#firstFeatureVersion ??= this.requireFeatureVersion(2, 'Any feature').catch(() => {})
    return this.#firstFeatureVersion
  }

  async #startWhenCurrent(tracker: EventTracker): Promise<void> {
    tracker.hold()
    await awaitCatchUpBeforeStreaming(this, () => this.#trackers.has(tracker))
    if (!this.#state.isBeingReplaced) tracker.release()
  }

  /** Converts a read error for the client. If corruption has no queued repair, the node's health reports it until the next restart. */
  #readFailed(error: unknown): unknown {
    if (error instanceof StorageCorruptionError && this.corruption === undefined)
      this.#corruption = error.message
    return toReadError(error)
  }
}

/** Converts a failed write into AXONIQ-9100 if storage is full or corrupt, or AXONIQ-1900 if it is busy. Other errors pass through. */
function toWriteError(error: unknown): unknown {
  if (error instanceof StorageFullError || error instanceof StorageCorruptionError)
    return new ServerError('AXONIQ-9100', error.message, { cause: error })
  if (error instanceof StorageBusyError)
    return new ServerError('AXONIQ-1900', error.message, { cause: error })
  return error
}

/** Converts a failed read into a client error: AXONIQ-9000 if the data is corrupt or deleted. Other errors pass through. */
function toReadError(error: unknown): unknown {
  return error instanceof StorageCorruptionError || error instanceof EventDeletedError
    ? new ServerError('AXONIQ-9000', error.message, { cause: error })
    : error
}
