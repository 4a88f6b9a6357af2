import type { BatchHandler } from '../api.js'
import type { HeldMemory } from '../channel.js'

/** The most memory that the unhandled events of one subscription take. Each segment may hold one event regardless. */
const BACKLOG_BYTES_MAX = 32 * 1024 * 1024
/** A handler may parse all payloads of its batch at once, which multiplies their size. A batch has at least one event. */
const BATCH_PAYLOAD_BYTES_MAX = 4 * 1024 * 1024
/** The factor by which the expected size shrinks with each event, so that one large event is forgotten in time. */
const SIZE_DECAY = 0.95

type Batch = Parameters<BatchHandler>[0]

interface HeldEvent {
  readonly event: Batch[number]
  /** Its size in memory. */
  readonly bytes: number
  readonly memory: HeldMemory | undefined
}

/** The totals over the backlogs of all segments of one subscription. They are retained when its call is reopened. */
export class BacklogTotals {
  bytes = 0
  segments = 0
  /** The size of the largest recent event. */
  expectedBytes = 0
  hasOverflowed = false
}

/**
 * The unhandled events of one segment, and its permits. The protocol counts events and not bytes, so permits are granted for the expected
 * size. If the events turn out to be much larger, those that do not fit are dropped, and must be requested again in a new call. Pausing the
 * call instead would hold up the other segments, and the signal that revokes this one.
 */
export class Backlog {
  /** Whether an event has been dropped. All later ones are dropped too. */
  isIncomplete = false
  readonly #held: HeldEvent[] = []
  #bytes = 0
  /** The permits that the server has, or has spent on events that are still under way. */
  #granted: number
  /** How many of the oldest events a handler is working on. They were returned by `nextBatch`, and are removed by `batchDone`. */
  #batchLength = 0
  /** How many of the oldest events include one that has made a batch fail. */
  #suspects = 0

  constructor(
    private readonly totals: BacklogTotals,
    private readonly batchSize: number,
    private readonly grant: (permits: number) => void
  ) {
    totals.segments++
    // The next batch arrives while one is being handled. After an overflow, the first event shows how many will fit.
    this.#granted = totals.hasOverflowed ? 1 : 2 * batchSize
    grant(this.#granted)
  }

  get isEmpty(): boolean {
    return this.#held.length === 0
  }

  /** Whether further events can arrive, and would become part of the next batch. */
  get canBatchGrow(): boolean {
    const hasRoom = this.#held.length < this.batchSize && this.#bytes < BATCH_PAYLOAD_BYTES_MAX
    return hasRoom && this.#granted > 0 && this.#suspects === 0 && !this.isIncomplete
  }

  /** Returns whether the context has enough events before `head` to fill the next batch. */
  isBatchBehind(head: number): boolean {
    return (this.#held.at(-1)?.event.position ?? head) + this.batchSize - this.#held.length < head
  }

  /** Adds an event that takes this many bytes, or drops it. `hold` is called only if it fits, and returns undefined to drop it anyway. */
  add(bytes: number, hold: () => Omit<HeldEvent, 'bytes'> | undefined): void {
    const { totals } = this
    totals.expectedBytes = Math.max(bytes, totals.expectedBytes * SIZE_DECAY)
    const fits = this.isEmpty || totals.bytes + bytes <= BACKLOG_BYTES_MAX
    const held = fits && !this.isIncomplete ? hold() : undefined
    if (held === undefined) {
      this.isIncomplete = true
      totals.hasOverflowed = true
      return
    }
    this.#held.push({ event: held.event, memory: held.memory, bytes })
    this.#count(bytes)
    this.#granted--
    this.#request()
  }

  /** Returns the oldest events, or only the oldest one. They stay in the backlog until `batchDone`. */
  nextBatch(isSingle: boolean): Batch {
    const batch: Batch[number][] = []
    const lengthMax = isSingle ? 1 : Math.ceil(this.#suspects / 2) || this.batchSize
    let payloadBytes = 0
    for (const { event } of this.#held) {
      payloadBytes += event.bytes.length
      if (batch.length === lengthMax || (batch.length > 0 && payloadBytes > BATCH_PAYLOAD_BYTES_MAX)) break
      batch.push(event)
    }
    this.#batchLength = batch.length
    return batch
  }

  /** Makes the next batches bisect the latest one. They return to their full size once its events have been handled. */
  batchFailed(): void {
    this.#suspects = this.#batchLength
  }

  /** Removes the latest batch, and requests further events. */
  batchDone(): void {
    this.#release(this.#held.splice(0, this.#batchLength))
    this.#suspects = Math.max(0, this.#suspects - this.#batchLength)
    this.#batchLength = 0
    this.#request()
  }

  /** Returns a function that tells whether any of the events that are in the backlog now is still there. */
  watch(): () => boolean {
    const newest = this.#held.at(-1)
    return () => newest !== undefined && this.#held.includes(newest)
  }

  /** Takes no more events, and drops all but the latest batch, which a handler may still be working on. */
  truncate(): void {
    this.isIncomplete = true
    this.#release(this.#held.splice(this.#batchLength))
  }

  close(): void {
    this.#release(this.#held.splice(0))
    this.totals.segments--
  }

  /**
   * Grants permits for as many events as would fill half of this segment's share of the limit, which leaves room for unexpectedly large ones.
   * Permits are granted in batches, but always before the server runs out.
   */
  #request(): void {
    const { segments, expectedBytes } = this.totals
    const fitting = Math.floor((BACKLOG_BYTES_MAX / 2 / segments - this.#bytes) / expectedBytes)
    const desired = Math.min(2 * this.batchSize - this.#held.length, Math.max(fitting, this.isEmpty ? 1 : 0))
    const permits = desired - this.#granted
    if (this.isIncomplete || permits <= 0 || permits < this.#granted) return
    this.#granted = desired
    this.grant(permits)
  }

  #release(events: readonly HeldEvent[]): void {
    for (const { bytes, memory } of events) {
      this.#count(-bytes)
      memory?.close()
    }
  }

  #count(bytes: number): void {
    this.#bytes += bytes
    this.totals.bytes += bytes
  }
}
