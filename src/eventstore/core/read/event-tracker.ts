import type { Clock, Timer } from '../../../kernel/index.js'
import type { EventCursor, EventRun } from '../../../storage/index.js'
import { ServerError, scanEventPayloadType } from '../../../wire/index.js'
import { asClassicEvent } from '../append/event-views.js'
import type { TailNotifier } from './tail-notifier.js'

export interface TrackerSink {
  /** Id of the client that reads; shown to operators. */
  readonly clientId?: string | undefined
  /** Processor and application that read, as far as the client names them; shown to operators. */
  readonly purpose?: string | undefined
  /** Sends one encoded EventWithToken. Returns false when the tracker must wait for `resume`. */
  send(message: Buffer): boolean
  /** False: an event of this size must wait for `resume`. */
  hasRoomFor?(bytes: number): boolean
  /** Ends the stream with an error, or with OK when it is undefined. */
  end(error?: unknown): void
}

export interface TrackerOptions {
  /** axoniq.axonserver.new-permits-timeout */
  readonly newPermitsTimeoutMs: number
  /** axoniq.axonserver.blacklisted-send-after */
  readonly blacklistedSendAfter: number
}

export interface TrackerSource {
  /** Token that the next appended event will get. */
  nextToken(): number
  cursor(fromToken: number): Pick<EventCursor, 'next' | 'close'>
  readonly tail: TailNotifier
  readonly clock: Clock
}

const READER_LENGTH_MAX = 200
const EVENTS_PER_ROUND = 500
const BYTES_PER_ROUND = 512 * 1024
/**
 * Maximum number of payload types that a client can exclude from a stream. Further types are sent; clients ignore events that they do not
 * handle.
 */
const BLACKLIST_MAX = 10_000
const BLACKLIST_CHARACTERS_MAX = 4 * 1024 * 1024

/**
 * One open event stream (EventStore.ListEvents): first the stored events, then each new one, without gap or repetition. It sends while it
 * has permits and the transport accepts messages. It works in short rounds, so that the other streams get their turn.
 */
export class EventTracker {
  #permits = 0
  #blocked = false
  #running = false
  #closed = false
  #held = false
  #skipped = 0
  #nextToken: number
  #cursor: Pick<EventCursor, 'next' | 'close'> | undefined
  /** Events that were read but not sent, because the transport was full or the permits were used up. */
  #unsent: EventRun | undefined
  #outOfPermitsTimer: Timer | undefined
  readonly #blacklist = new Set<string>()
  #blacklistCharacters = 0
  readonly #wake = () => this.#schedule()

  constructor(
    private readonly source: TrackerSource,
    private readonly sink: TrackerSink,
    private readonly options: TrackerOptions,
    fromToken: number,
    private readonly onClosed: () => void
  ) {
    this.#nextToken = fromToken
  }

  /** Token of the next event that this stream will look at. */
  get nextToken(): number {
    return this.#nextToken
  }

  get clientId(): string {
    return this.sink.clientId ?? ''
  }

  /** Who reads, short and safe to print. */
  get reader(): string {
    const text = `${this.sink.purpose || 'an application'} (${this.clientId})`
    return text.slice(0, READER_LENGTH_MAX).replace(/\p{Cc}/gu, '_')
  }

  get permits(): number {
    return this.#permits
  }

  /** Handles the first request. A stream that never gets permits is closed after a time limit. */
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

  /** False: nothing was added. */
  blacklist(type: string, revision: string): boolean {
    const key = payloadKey(type, revision)
    const characters = this.#blacklistCharacters + key.length
    if (this.#blacklist.size >= BLACKLIST_MAX || characters > BLACKLIST_CHARACTERS_MAX) return false
    if (this.#closed || this.#blacklist.has(key)) return false
    this.#blacklist.add(key)
    this.#blacklistCharacters = characters
    return true
  }

  /** The transport accepts messages again. */
  resume(): void {
    this.#blocked = false
    this.#schedule()
  }

  /** Pauses the stream while the state that it reads is replaced by a newer one, which has the same events and more. */
  hold(): void {
    this.#held = true
    this.#cursor?.close()
    this.#cursor = undefined
  }

  /** Continues at the same token. */
  release(): void {
    this.#held = false
    this.#schedule()
  }

  close(error?: unknown): void {
    if (this.#closed) return
    this.stop()
    this.sink.end(error)
  }

  /** Sends nothing more, not even the end of the stream: the client is gone or has finished. */
  stop(): void {
    if (this.#closed) return
    this.#closed = true
    this.#outOfPermitsTimer?.cancel()
    this.source.tail.forget(this.#wake)
    this.#cursor?.close()
    this.onClosed()
  }

  /** Plans a round, unless one is already planned or nothing can be sent. */
  #schedule(): void {
    if (this.#running || this.#closed || this.#held || this.#blocked || this.#permits <= 0) return
    this.#running = true
    this.source.tail.rounds.add(() => void this.#round())
  }

  async #round(): Promise<void> {
    if (this.#closed) return
    let cursor: Pick<EventCursor, 'next' | 'close'> | undefined
    try {
      if (this.#held) this.#running = false
      else if (this.#unsent !== undefined) {
        this.#running = false
        this.#deliver(this.#unsent)
      } else if (this.source.nextToken() > this.#nextToken) {
        cursor = this.#cursor ??= this.source.cursor(this.#nextToken)
        const next = cursor.next(Math.min(EVENTS_PER_ROUND, this.#permits), BYTES_PER_ROUND)
        const run = next instanceof Promise ? await next : next
        if (this.#closed) return
        this.#running = false
        if (next instanceof Promise) {
          // Many streams may have waited for the same block. They must not all send it in one turn of the event loop.
          this.#unsent = run
          this.#schedule()
        } else this.#deliver(run)
      } else {
        this.#running = false
        this.source.tail.wait(this.#wake)
      }
    } catch (error) {
      if (cursor === this.#cursor) this.close(error)
      else {
        this.#running = false
        this.#schedule()
      }
    }
  }

  #deliver(run: EventRun): void {
    this.#unsent = undefined
    for (let i = 0; i < run.events.length; i++) {
      if (this.#blocked || this.#permits <= 0) {
        this.#unsent = { firstToken: run.firstToken + i, events: run.events.slice(i) }
        break
      }
      const event = asClassicEvent(run.events[i]!, run.firstToken + i)
      this.#nextToken = run.firstToken + i + 1
      if (this.#blacklist.size > 0 && this.#skip(event)) continue
      if (this.sink.hasRoomFor?.(event.length) === false) {
        this.#waitAt(run.firstToken + i)
        return
      }
      this.#skipped = 0
      this.#permits--
      this.source.tail.rounds.sent(event.length)
      if (!this.sink.send(this.source.tail.rounds.messageOf(run.firstToken + i, event))) this.#blocked = true
      if (this.#closed) return
    }
    if (this.#permits <= 0) this.#awaitPermits()
    else this.#schedule()
  }

  /** The event is read again later, so that a waiting stream holds no memory. */
  #waitAt(token: number): void {
    this.#blocked = true
    this.#nextToken = token
    this.#cursor?.close()
    this.#cursor = undefined
  }

  /** After `blacklistedSendAfter` skipped events the next one is sent anyway, so that the client's token stays up to date. */
  #skip(event: Buffer): boolean {
    const { type, revision } = scanEventPayloadType(event)
    if (
      !this.#blacklist.has(payloadKey(type, revision)) ||
      this.#skipped >= this.options.blacklistedSendAfter
    )
      return false
    this.#skipped++
    return true
  }

  #awaitPermits(): void {
    this.#outOfPermitsTimer ??= this.source.clock.after(this.options.newPermitsTimeoutMs, () =>
      this.close(
        new ServerError(
          'AXONIQ-0001',
          `No new permits for ${this.options.newPermitsTimeoutMs} ms (axoniq.axonserver.new-permits-timeout); open the stream again from the last token`
        )
      )
    )
  }
}

function payloadKey(type: string, revision: string): string {
  return `${type}\n${revision}`
}
