import { type EventRun, REPLAY_EVENTS_MIN } from '../../../storage/index.js'
import { StreamSignal } from '../../../wire/generated/persistent-streams.js'
import { encodeMessage, readPayloadType } from '../../../wire/index.js'
import { asClassicEvent } from '../../core/append/stored-event.js'
import type { ApiServices } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { ALL_SEGMENTS, EventPartitioner, NO_SEGMENT } from './event-partitioner.js'
import { type EventSignal, encodeEventSignals } from './event-signals.js'
import { BATCH_BYTES, BATCH_BYTES_MAX, BATCH_EVENTS_MAX, FeedReader } from './feed-reader.js'
import type { Lease, LeaseHolder } from './lease.js'
import { RetaggedEvents, type TagChangeLog } from './retagged-events.js'
import { DELETED_TEXT, labelOf } from './retained-text.js'
import type { RetryScheduler } from './retry-scheduler.js'
import { invalidRequestError } from './stream-errors.js'
import type { StreamOptions } from './stream-options.js'
import { classifyRedelivery, type RetryOutcome, type StreamRecord } from './stream-record.js'
import type { StreamState } from './stream-state.js'

export interface EventFeedDeps {
  readonly store: Pick<ApiServices, 'name' | 'options' | 'firstToken' | 'lastToken' | 'contentGeneration'>
  readonly state: LiveState<StreamState>
  readonly options: StreamOptions
  readonly tagChanges: TagChangeLog
}

const ROUNDS_PER_ROTATION = 4
/** The events that tell applications to delete their copies of personal data. They have no sequence key. */
const NOTICE_TYPES = ['myelin.Erased', 'myelin.Shredded']

/**
 * Sends the events of one generation of a stream. Each round reads one batch, and serves all segments whose position is within that batch.
 * Nothing is queued: a segment without permits falls behind, and its events are read again later.
 */
export class EventFeed {
  /**
   * Whether erasure notices wait for the earlier events of all segments. Otherwise, an event that was sent before the erasure could store the
   * data again. It makes segments depend on each other, so it applies only to a filter that asks for the notices by name.
   */
  readonly #ordersNotices: boolean
  readonly #partitioner: EventPartitioner
  /** Undefined if changes of tags cannot affect the order. */
  readonly #retagged: RetaggedEvents | undefined
  readonly #stopped = new AbortController()
  readonly #reader: FeedReader
  #rounds = 0
  #isRunning = false

  constructor(
    private readonly deps: EventFeedDeps,
    private readonly delivery: {
      readonly leases: ReadonlyMap<number, Lease>
      readonly retries: RetryScheduler
      advanced(): void
      reconcile(): void
      livePositions(record: StreamRecord): number[]
      endRetry(lease: Lease, outcome: RetryOutcome): void
    },
    readonly record: StreamRecord
  ) {
    const { store, options } = deps
    this.#ordersNotices = NOTICE_TYPES.some(type => record.definition.filter.includes(type))
    this.#partitioner = new EventPartitioner(record.definition, options.selector)
    const { policy, parameters, filter } = record.definition
    this.#reader = new FeedReader(
      deps,
      this.#partitioner.needsEvaluator ? undefined : { policy, parameters, filter }
    )
    const segments = record.positions.length
    if (segments > 1 && this.#partitioner.usesTags)
      this.#retagged = new RetaggedEvents(deps.tagChanges, segments)
    this.#partitioner.onUndecided = token =>
      store.options.log.warn(
        { context: store.name, stream: record.id, token },
        'the filter or sequencing policy of a persistent stream exceeded its time or memory limit, so the event is delivered without being evaluated; simplify the paths and patterns, or raise myelin.search.step-timeout'
      )
  }

  /** Whether a segment may be waiting for the progress of others. */
  get ordersSegments(): boolean {
    return this.#ordersNotices || this.#retaggedIfAny !== undefined
  }

  readonly wake = (): void => {
    if (this.#isRunning || this.#isStopped) return
    this.#isRunning = true
    this.deps.store.options.tail.scheduler.add(() => this.#round())
  }

  stop(): void {
    this.#stopped.abort()
    this.#reader.release()
    this.#partitioner.close()
    this.deps.store.options.tail.forget(this.wake)
  }

  get #isStopped(): boolean {
    return this.#stopped.signal.aborted
  }

  get #retaggedIfAny(): RetaggedEvents | undefined {
    return this.deps.tagChanges.hasChangesFrom(0) ? this.#retagged : undefined
  }

  /** Whether a segment will continue as soon as its client has handled some events, and no client lacks memory or has stopped reading. */
  get #awaitsOnlyPermits(): boolean {
    const leases = [...this.delivery.leases.values()]
    return leases.some(({ permits }) => permits === 0) && !leases.some(({ consumer }) => consumer.isBlocked)
  }

  #round(): void {
    if (this.#isStopped) return
    const lease = this.#choose()
    if (lease === undefined) {
      if (this.#awaitsOnlyPermits) this.#reader.releaseSoon()
      else this.#reader.release()
      this.#isRunning = false
      this.deps.store.options.tail.wait(this.wake)
    } else void this.#serve(lease)
  }

  /**
   * Picks the lease to serve next. This is usually the one that is furthest behind, so that it catches up and can share reads with the
   * others. Every fourth pick is round-robin, so that no segment starves.
   */
  #choose(): Lease | undefined {
    const lastToken = this.deps.store.lastToken()
    const noticeTokenMax = this.#noticeTokenMax()
    const blockedFrom = this.#retaggingLimit('blockedFrom')
    const hasEvents = ({ nextToken, noticeToken, stoppedAt }: Lease) =>
      !stoppedAt &&
      nextToken < blockedFrom &&
      nextToken <= (nextToken === noticeToken ? noticeTokenMax : lastToken)
    const due = [...this.delivery.leases.values()].filter(
      lease => lease.canReceive && (lease.retry !== undefined || hasEvents(lease))
    )
    if (due.length <= 1) return due[0]
    if (++this.#rounds % ROUNDS_PER_ROTATION === 0)
      return due[(this.#rounds / ROUNDS_PER_ROTATION) % due.length]
    return due.reduce((last, lease) => (lease.nextToken < last.nextToken ? lease : last))
  }

  /** Returns the token up to which erasure notices may be sent: that of the first event that is unhandled, or is being retried. */
  #noticeTokenMax(): number {
    if (!this.#ordersNotices) return Number.POSITIVE_INFINITY
    const retried = [...this.delivery.leases.values()].flatMap(({ retry }) => retry?.token ?? [])
    return Math.min(this.#firstUnhandledToken() ?? 0, ...retried)
  }

  #retaggingLimit(limit: 'blockedFrom' | 'clearBefore'): number {
    const retagged = this.#retaggedIfAny
    if (retagged === undefined) return Number.POSITIVE_INFINITY
    const first = this.#firstUnhandledToken()
    return first === undefined ? 0 : retagged[limit](first)
  }

  /** Returns undefined while a client has yet to say where its store continues. */
  #firstUnhandledToken(): number | undefined {
    if ([...this.delivery.leases.values()].some(lease => lease.awaitsSeek)) return undefined
    const record = this.deps.state.current.records.get(this.record.id) ?? this.record
    return Math.min(...this.delivery.livePositions(record)) + 1
  }

  async #serve(lease: Lease): Promise<void> {
    try {
      if (lease.consumer.hasCapacityFor(BATCH_BYTES)) await this.#sendBatch(lease)
    } catch (error) {
      if (!this.#isStopped) lease.consumer.end(error)
    }
    lease.consumer.batchSent()
    for (const { consumer } of this.delivery.leases.values()) consumer.batchSent()
    this.#isRunning = false
    this.wake()
  }

  /** Reads the next batch of a lease, on the memory of its holder, and sends it to everyone who is ready for it. */
  async #sendBatch(lease: Lease): Promise<void> {
    if (lease.retry === undefined && this.#retaggedIfAny !== undefined) await this.#scanRetagged(lease)
    const { contentGeneration } = this.deps.store
    const { retry } = lease
    const fromToken = retry?.token ?? lease.nextToken
    const { run, hashes } = await this.#read(fromToken, lease, retry !== undefined)
    // A parked event can be ahead of its segment, after a resize or a seek.
    if (retry === undefined && run.firstToken > lease.nextToken) this.#skipDeleted(lease, run.firstToken)
    // A segment that is replaying yields to live streams.
    const isReplay = this.deps.store.lastToken() - run.firstToken >= REPLAY_EVENTS_MIN
    await this.#queueSend(() => {
      // After an erasure, the next round reads the same events again.
      if (contentGeneration !== this.deps.store.contentGeneration) return
      if (retry === undefined) this.#distribute(run, hashes)
      else if (lease.retry === retry && lease.canReceive) this.#sendParked(lease, run, hashes[0]!)
    }, isReplay)
  }

  #read(fromToken: number, lease: Lease, isParked = false): ReturnType<EventPartitioner['hashEvents']> {
    const { caller, memory } = lease.consumer
    // A stream that waits for an evaluator should hold no events.
    const holder = this.#partitioner.needsEvaluator || isParked ? undefined : lease
    // A parked event is needed even if the filter excludes it by now.
    const reader = isParked ? new FeedReader(this.deps) : this.#reader
    return this.#partitioner.hashEvents(fromToken, () => reader.read(fromToken, holder), {
      context: this.deps.store.name,
      caller,
      memory,
      signal: this.#stopped.signal
    })
  }

  /** Looks for retagged events up to the end of a lease's next batch. */
  async #scanRetagged(lease: Lease): Promise<void> {
    const first = this.#firstUnhandledToken()
    if (first === undefined || !this.deps.tagChanges.hasChangesFrom(first)) return
    const to = Math.min(lease.nextToken + BATCH_EVENTS_MAX, this.deps.store.lastToken() + 1)
    await this.#retagged!.scan(first, to, async token => {
      const { run, hashes } = await this.#read(token, lease)
      const { firstToken, events } = run
      const rehash = (i: number, tags: Buffer) =>
        this.#partitioner.rehash(events[i]!, firstToken + i, hashes[i]!, tags)
      return { firstToken, hashes, rehash }
    })
  }

  /** Sends the parked event that a lease has to retry. It is the first of the run, unless retention has deleted it. */
  #sendParked(lease: Lease, { firstToken: token, events: [event] }: EventRun, hash: number): void {
    const { clock, tail } = this.deps.store.options
    const segment = hash < 0 ? lease.segment : hash % this.record.positions.length
    if (event === undefined || token !== lease.retry!.token)
      this.delivery.endRetry(lease, { kind: 'failed', error: DELETED_TEXT })
    // The event has been deleted, or its type removed. A projection has to be told, because its store lists the event.
    else if (hash === NO_SEGMENT && this.record.definition.keepsOrder && lease.committedToken === undefined)
      this.delivery.endRetry(lease, { kind: 'handled' })
    else if (segment !== lease.segment)
      this.delivery.endRetry(lease, { kind: 'moved', segment, keyHash: hash })
    else if (lease.consumer.hasCapacityFor(event.length)) {
      lease.retry!.sentAtMs = clock.monotonicMs()
      lease.permits--
      const { attempts } = lease.retry!
      const link = this.#linkOf(lease, hash, false)
      // Protobuf merges concatenated messages.
      const suffix = encodeMessage(StreamSignal, { segment: 0, type: undefined, isRetry: true, attempts })
      const signal = { event: asClassicEvent(event, token), segment, token, isReplay: false, link, suffix }
      lease.consumer.send(encodeEventSignals([signal]))
      tail.scheduler.sent(event.length)
    }
  }

  /** Returns the `EventLink` for the next signal of a lease, if its client has a store. */
  #linkOf(lease: Lease, hash: number, isSkipped: boolean): StreamSignal['link'] {
    if (lease.committedToken === undefined) return undefined
    return { idleFrom: lease.sentToken + 1, hash, segments: this.record.positions.length, isSkipped }
  }

  /** Defers a send. Many streams may have read the same large event, and they must not all send it in the same event loop tick. */
  #queueSend(send: () => void, isReplay: boolean): Promise<void> {
    return new Promise((resolve, reject) =>
      this.deps.store.options.tail.scheduler.add(() => {
        try {
          if (!this.#isStopped) send()
          resolve()
        } catch (error) {
          reject(error)
        }
      }, isReplay)
    )
  }

  #skipDeleted(lease: Lease, firstToken: number): void {
    const { segment, nextToken } = lease
    if (nextToken > 0 && lease.committedToken !== undefined)
      throw invalidRequestError(
        `Retention has deleted the events from ${nextToken} to ${firstToken - 1} before ${this.record.id} applied them. Raise its version to build it from the remaining events`
      )
    lease.nextToken = firstToken
    // Token 0 means the oldest available event.
    if (nextToken === 0) return
    this.deps.store.options.log.warn(
      { context: this.deps.store.name, stream: this.record.id, segment, fromToken: nextToken, firstToken },
      'retention deleted events before a persistent stream reached them; continuing from the oldest remaining event'
    )
  }

  /** Sends a batch to the leaseholders. Even a client under backpressure gets the whole batch, so its segments stay aligned. */
  #distribute({ firstToken, events }: EventRun, hashes: readonly number[]): void {
    const { positions, earlier } = this.record
    const receivers = positions.map((_, segment) => {
      const lease = this.delivery.leases.get(segment)
      return lease?.canReceive && !lease.retry && lease.nextToken >= firstToken ? lease : undefined
    })
    const { retries } = this.delivery
    const { queue } = retries
    let room = queue.size === 0 ? 0 : retries.room
    const discarded = new Set(this.deps.state.current.records.get(this.record.id)?.discarded)
    for (const lease of receivers) if (lease !== undefined) lease.hasRead = true
    const noticeTokenMax = this.#noticeTokenMax()
    const count = Math.max(0, Math.min(hashes.length, this.#retaggingLimit('clearBefore') - firstToken))
    const batches = new Map<LeaseHolder, EventSignal[]>()
    let sentBytes = 0
    let receiving = receivers.filter(Boolean).length
    const offer = (segment: number, i: number): void => {
      const lease = receivers[segment]
      const token = firstToken + i
      if (lease === undefined || token < lease.nextToken) return
      const treatment = classifyRedelivery(earlier, token, hashes[i]!)
      // Only a store knows what it has applied.
      if (treatment === 'skip' && lease.committedToken === undefined) return
      const keyHash = hashes[i]!
      const queued = queue.size === 0 ? 'send' : queue.treatmentOf(token, keyHash, segment, room)
      if (queued === 'stop') lease.stoppedAt = { token, keyHash }
      if (queued === 'park') {
        retries.parkBehind(lease, labelOf(asClassicEvent(events[i]!, token), token), keyHash)
        room--
      }
      const isQueued = queued === 'park' || queued === 'pass'
      // A store has to record the events that it skips.
      if (isQueued && lease.committedToken === undefined) return
      const isEarlyNotice = token > noticeTokenMax && isNotice(asClassicEvent(events[i]!, token))
      if (isEarlyNotice) lease.noticeToken = token
      if (
        queued === 'stop' ||
        isEarlyNotice ||
        !lease.isWindowOpen ||
        sentBytes > BATCH_BYTES_MAX ||
        !lease.consumer.hasCapacityFor(events[i]!.length)
      ) {
        lease.nextToken = token
        receivers[segment] = undefined
        receiving--
        return
      }
      const event = asClassicEvent(events[i]!, token)
      const isSkipped = isQueued || discarded.has(token) || queue.get(token)?.isRetrying === false
      const link = this.#linkOf(lease, keyHash, isSkipped)
      lease.recordSent(token, event)
      const signals = batches.get(lease.consumer) ?? []
      if (signals.length === 0) batches.set(lease.consumer, signals)
      signals.push({ event, segment, token, isReplay: treatment === 'replay', link })
      sentBytes += events[i]!.length
    }
    try {
      for (let i = 0; i < count && receiving > 0; i++) {
        const hash = hashes[i]!
        if (hash === ALL_SEGMENTS) for (const segment of receivers.keys()) offer(segment, i)
        else if (hash !== NO_SEGMENT) offer(hash % receivers.length, i)
      }
    } finally {
      // The leases have moved past these events, so they must be sent even if a later one is malformed.
      for (const [consumer, signals] of batches) consumer.send(encodeEventSignals(signals))
    }
    for (const lease of receivers)
      if (lease !== undefined) lease.nextToken = Math.max(lease.nextToken, firstToken + count)
    this.deps.store.options.tail.scheduler.sent(sentBytes)
    this.delivery.advanced()
    // A retry may have been waiting for this batch.
    if (queue.size > 0) this.delivery.reconcile()
  }
}

function isNotice(event: Buffer): boolean {
  return NOTICE_TYPES.includes(readPayloadType(event).toString())
}
