import { StorageCorruptionError } from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'
import { FEATURES, type FeatureCalls } from '../assemble.js'
import type { AppendLimits } from './append/append-limits.js'
import { isDcb } from './context-kind.js'
import type { ContextState } from './context-state.js'
import { ContextStats } from './context-stats.js'
import type { EntryHeader } from './entry.js'
import type { ContextOptions } from './event-store-options.js'
import { EventTracker, type TrackerSink } from './read/event-tracker.js'
import { type EventReader, ReadersAhead } from './read/readers-ahead.js'
import { awaitStreamStart } from './read/stream-start.js'
import { searchToken } from './read/token-search.js'
import { ReplaceableState } from './state/replaceable-state.js'
import { readError, throwIfRefused, writeError } from './storage-error.js'

/**
 * One context as clients see it, without a transport. It reads events by token; all other operations are in `parts`, which build on
 * `propose`, `caughtUp` and `read`.
 */
export class ContextStore {
  readonly name: string
  readonly options: ContextOptions
  readonly stats: ContextStats
  readonly parts: FeatureCalls
  readonly readersAhead: ReadersAhead = new ReadersAhead(this)
  readonly #trackers = new Set<EventTracker>()
  readonly #streams = new AbortController()
  readonly #state: ReplaceableState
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
    this.parts = Object.fromEntries(FEATURES.map(part => [part.name, part.serve(this)])) as FeatureCalls
  }

  get state(): ContextState {
    return this.#state.current
  }

  /** False for a classic context, and while this node builds the index for its conversion. */
  get isDcb(): boolean {
    return isDcb(this.state)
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
    return [...this.#trackers, ...this.parts.dcb.reads.readers]
  }

  /** Aborted when all streams must end, because the node stops or the context is removed. */
  get streamsEnded(): AbortSignal {
    return this.#streams.signal
  }

  firstToken(): number {
    return this.state.segments.firstToken
  }

  /** EventStore.GetLastToken: −1 for an empty store. */
  async currentLastToken(): Promise<number> {
    await this.caughtUp()
    return this.lastToken()
  }

  /** The last token that this node has applied; −1 for an empty store. */
  lastToken(): number {
    return this.state.segments.nextToken - 1
  }

  /** Token of the first event whose timestamp is at least `instantMs`; the next token when all are older; −1 when empty. */
  async tokenAt(instantMs: number): Promise<number> {
    await this.caughtUp()
    return this.#state.read(state => searchToken(state, instantMs))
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

  /**
   * A read shows everything that any node confirmed before the read began. Only tracking streams do not fail without this. A backup node
   * without a leader answers from its own copy.
   */
  caughtUp(): Promise<void> | undefined {
    const { sequencer, group } = this.options
    const isLeaderlessBackup = () => sequencer.isLeaderlessBackup?.(group) === true
    if (isLeaderlessBackup()) return undefined
    return sequencer.readBarrier?.(group).catch((error: unknown) => {
      if (!isLeaderlessBackup()) throw error
    })
  }

  /** Reads from the state, and again if a state from a peer replaces it meanwhile. Damaged data fails with AXONIQ-9000. */
  read<T>(read: (state: ContextState) => Promise<T>): Promise<T> {
    return this.#state.read(read)
  }

  /** Like `read`, for an answer in pieces. When `read` is called again, it must continue after the last piece that the caller got. */
  readPieces<T>(read: (state: ContextState) => AsyncIterable<T>): AsyncGenerator<T> {
    return this.#state.readPieces(read)
  }

  /** The header for an entry that is proposed now. */
  header(kind: number): EntryHeader {
    return { kind, contextId: this.options.contextId, storedAtMs: this.options.clock.now() }
  }

  /** Resolves with the result of `apply`, when the entry is durable and applied on this node. A full disk fails with AXONIQ-9100. */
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
