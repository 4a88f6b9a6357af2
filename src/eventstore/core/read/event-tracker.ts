import type { Clock, Timer } from '../../../kernel/index.js'
import type { EventCursor, EventRun } from '../../../storage/index.js'
import type { MessageBatch } from '../../../wire/grpc/index.js'
import { ServerError } from '../../../wire/index.js'
import { asClassicEvent } from '../append/stored-event.js'
import {
  type BatchFormat,
  batchEncoding,
  type EventBatch,
  encodeRun,
  isSkipped,
  payloadKey
} from './event-batch.js'
import type { TailNotifier } from './tail-notifier.js'

type Cursor = Pick<EventCursor, 'nextEncoded' | 'close'>

/** The transport that an `EventTracker` writes to. */
export interface EventTrackerSink {
  /** Id of the reading client, shown to operators. */
  readonly clientId?: string | undefined
  /** The identity of the reading application, or undefined without access control. */
  readonly caller?: string | undefined
  /** The event processor and application that are reading, if the client reports them. Shown to operators. */
  readonly purpose?: string | undefined
  /** Sends EventWithToken messages. Returns false if the tracker must wait for `resume` before sending more. */
  send(batch: MessageBatch): boolean
  /** Returns whether the tracker may hold this many bytes of events until `batchSent`. If not, the tracker waits for `resume`. */
  hasCapacityFor?(bytes: number): boolean
  /** Called when the tracker no longer holds any events. */
  batchSent?(): void
  /** Ends the stream with `error`, or with status OK if there is none. */
  end(error?: unknown): void
}

export interface EventTrackerOptions {
  /** How long a stream may be out of permits before it is closed (axoniq.axonserver.new-permits-timeout). */
  readonly newPermitsTimeoutMs: number
  /** Number of consecutive blacklisted events after which one is sent anyway (axoniq.axonserver.blacklisted-send-after). */
  readonly blacklistedSendAfter: number
}

/** The context that an `EventTracker` reads from. */
export interface EventTrackerSource {
  /** Returns the token that the next appended event will get. */
  nextToken(): number
  cursor(fromToken: number): Cursor
  readonly tail: TailNotifier
  readonly clock: Clock
}

const READER_LENGTH_MAX = 200
const EVENTS_PER_BATCH = 500
const BYTES_PER_BATCH = 256 * 1024
/** The memory of a batch: the bytes that are read, and the messages that are made from them. */
const BATCH_MEMORY_BYTES = 2 * BYTES_PER_BATCH
/** A blacklist is cloned for each job. Above this size, that would cost the main thread more than the job saves. */
const CLONED_BLACKLIST_CHARACTERS_MAX = 16 * 1024
const LARGE_EVENT_BYTES = 256 * 1024
/**
 * Maximum number of payload types that a client can exclude from a stream. Beyond this limit, events are sent despite the request. That is
 * safe because clients ignore events that they do not handle.
 */
const BLACKLIST_MAX = 10_000
const BLACKLIST_CHARACTERS_MAX = 4 * 1024 * 1024

/**
 * One open event stream (EventStore.ListEvents). It sends the stored events and then each new one, with no gaps or duplicates, for as long
 * as it has permits and the transport accepts messages. It sends in short batches, so that it does not starve other streams.
 */
export class EventTracker {
  #permits = 0
  #blocked = false
  #running = false
  #closed = false
  #held = false
  #skipped = 0
  #nextToken: number
  #cursor: Cursor | undefined
  /** Events that have been read from disk and are waiting for the scheduler. */
  #unsent: EventRun | EventBatch | undefined
  #outOfPermitsTimer: Timer | undefined
  readonly #blacklist = new Set<string>()
  #blacklistCharacters = 0
  readonly #wake = () => this.#schedule()

  constructor(
    private readonly source: EventTrackerSource,
    private readonly sink: EventTrackerSink,
    private readonly options: EventTrackerOptions,
    fromToken: number,
    private readonly onClosed: () => void
  ) {
    this.#nextToken = fromToken
  }

  /** Token of the next event that this stream will process. */
  get nextToken(): number {
    return this.#nextToken
  }

  get clientId(): string {
    return this.sink.clientId ?? ''
  }

  get caller(): string | undefined {
    return this.sink.caller
  }

  /** A description of the client, truncated and safe to print. */
  get reader(): string {
    const text = `${this.sink.purpose || 'an application'} (${this.clientId})`
    return text.slice(0, READER_LENGTH_MAX).replace(/\p{Cc}/gu, '_')
  }

  /** Grants the permits of the first request. A stream that never receives permits is closed after a timeout. */
  start(permits: number): void {
    if (this.#closed) return
    this.addPermits(permits)
    if (this.#permits <= 0) this.#awaitPermits()
  }

  addPermits(count: number): void {
    if (count <= 0) return
    this.#permits += count
    this.#outOfPermitsTimer?.cancel()
    this.#outOfPermitsTimer = undefined
    this.#schedule()
  }

  /** Excludes a payload type from this stream. Returns false if it was already excluded, the list is full, or the stream is closed. */
  blacklist(type: string, revision: string): boolean {
    const key = payloadKey(type, revision)
    const characters = this.#blacklistCharacters + key.length
    if (this.#blacklist.size >= BLACKLIST_MAX || characters > BLACKLIST_CHARACTERS_MAX) return false
    if (this.#closed || this.#blacklist.has(key)) return false
    this.#blacklist.add(key)
    this.#blacklistCharacters = characters
    return true
  }

  /** Sends the last event after all if the blacklist has skipped it, so that the client's token catches up with the stream. */
  sendLastSkipped(): void {
    if (this.#skipped === 0 || this.#skipped === Number.POSITIVE_INFINITY) return
    this.#skipped = Number.POSITIVE_INFINITY
    this.#nextToken--
    this.reread()
    this.#schedule()
  }

  /** Resumes sending after backpressure from the transport. */
  resume(): void {
    this.#blocked = false
    this.#schedule()
  }

  /** Pauses the stream while a state transfer replaces the context's state. The new state includes all events of the old state. */
  hold(): void {
    this.#held = true
    this.reread()
  }

  /** Drops the events that have been read or are being read. The next batch reads them again. */
  reread(): void {
    this.#unsent = undefined
    this.#cursor?.close()
    this.#cursor = undefined
  }

  /** Continues at the same token after `hold`. */
  release(): void {
    this.#held = false
    this.#schedule()
  }

  close(error?: unknown): void {
    if (this.#closed) return
    this.stop()
    this.sink.end(error)
  }

  /** Stops the stream without sending a final status, because the client has disconnected or finished. */
  stop(): void {
    if (this.#closed) return
    this.#closed = true
    this.#outOfPermitsTimer?.cancel()
    this.source.tail.forget(this.#wake)
    this.#cursor?.close()
    this.onClosed()
  }

  /** Schedules the next batch, unless one is already scheduled or nothing can be sent. */
  #schedule(): void {
    if (this.#running || this.#closed || this.#held || this.#blocked || this.#permits <= 0) return
    this.#running = true
    const isReplaying = this.source.nextToken() - this.#nextToken > EVENTS_PER_BATCH
    this.source.tail.scheduler.add(() => void this.#sendBatch(), isReplaying)
  }

  async #sendBatch(): Promise<void> {
    if (this.#closed) return
    let cursor: Cursor | undefined
    try {
      if (this.#held) this.#running = false
      else if (this.#unsent !== undefined) {
        this.#running = false
        this.#deliver(this.#unsent)
      } else if (this.source.nextToken() <= this.#nextToken) {
        this.#running = false
        this.sink.batchSent?.()
        this.source.tail.wait(this.#wake)
      } else if (this.sink.hasCapacityFor?.(BATCH_MEMORY_BYTES) === false) {
        this.#running = false
        this.#blocked = true
      } else {
        cursor = this.#cursor ??= this.source.cursor(this.#nextToken)
        const next = this.#read(cursor)
        const run = next instanceof Promise ? await next : next
        if (this.#closed) return
        this.#running = false
        if (cursor !== this.#cursor) this.#schedule()
        // A batch exceeds `BYTES_PER_BATCH` only if it is a single large event, which then needs a larger loan.
        else if ('events' in run && this.sink.hasCapacityFor?.(run.events[0]?.length ?? 0) === false)
          this.#waitAt(run.firstToken)
        else if (next instanceof Promise) {
          // Many streams may have been waiting for the same block. Go through the scheduler, so that they do not all send in one tick.
          this.#unsent = run
          this.#schedule()
        } else this.#deliver(run)
      }
    } catch (error) {
      if (cursor === this.#cursor) this.close(error)
      else {
        this.#running = false
        this.#schedule()
      }
    }
  }

  #read(cursor: Cursor): EventRun | Promise<EventRun | EventBatch> {
    const staysInProcess = this.#blacklistCharacters > CLONED_BLACKLIST_CHARACTERS_MAX
    return cursor.nextEncoded(
      { ...batchEncoding(this.#format), staysInProcess },
      {
        jobCountMax: this.#permits,
        countMax: Math.min(EVENTS_PER_BATCH, this.#permits),
        bytesMax: BYTES_PER_BATCH
      }
    )
  }

  get #format(): BatchFormat {
    const keys = this.#blacklist
    const sendAfter = this.options.blacklistedSendAfter
    const blacklist = keys.size === 0 ? undefined : { keys, sendAfter, skipped: this.#skipped }
    return { view: 'classic', withToken: true, blacklist }
  }

  #encode(run: EventRun): EventBatch {
    const format = this.#format
    const isLarge = run.events.length === 1 && run.events[0]!.length >= LARGE_EVENT_BYTES
    if (!isLarge || !isSent(format, run)) return encodeRun(format, run)
    return this.source.tail.scheduler.share(run.firstToken, () =>
      encodeRun({ ...format, blacklist: undefined }, run)
    )
  }

  #deliver(run: EventRun | EventBatch): void {
    this.#unsent = undefined
    const batch = 'events' in run ? this.#encode(run) : run
    this.#nextToken = Math.max(this.#nextToken, batch.nextToken)
    this.#skipped = batch.skipped
    this.#permits -= batch.count
    this.source.tail.scheduler.sent(batch.bytes.length)
    if (batch.count > 0 && !this.sink.send(batch)) this.#blocked = true
    if (this.#closed) return
    this.sink.batchSent?.()
    if (this.#permits <= 0) this.#awaitPermits()
    else this.#schedule()
  }

  /** Rewinds to `token` and waits. The events are read again later, so that a waiting stream holds no memory. */
  #waitAt(token: number): void {
    this.#blocked = true
    this.#nextToken = token
    this.reread()
  }

  #awaitPermits(): void {
    this.#outOfPermitsTimer ??= this.source.clock.after(this.options.newPermitsTimeoutMs, () =>
      this.close(
        new ServerError(
          'AXONIQ-0001',
          `No new permits were received for ${this.options.newPermitsTimeoutMs} ms (axoniq.axonserver.new-permits-timeout); reopen the stream from the last token`
        )
      )
    )
  }
}

/** Returns whether the first event of a run passes the blacklist. */
function isSent({ blacklist }: BatchFormat, { firstToken, events }: EventRun): boolean {
  return blacklist === undefined || !isSkipped(blacklist, asClassicEvent(events[0]!, firstToken))
}
