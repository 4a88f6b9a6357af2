import { PriorityFifo } from './priority-fifo.js'

/** Result of an offer: the item was sent, waits in the queue, or was refused because too many items wait. */
export type OfferOutcome = 'sent' | 'queued' | 'refused'

export interface PermitQueueOptions<T> {
  /** Items that may wait before those of priority 0 and below are refused; all are refused at 1.1 times as many. */
  readonly waitingMax: number
  /** Sends one item. False: the transport took it but is behind, nothing more is sent until `resume`. */
  send(item: T): boolean
  /** Called right before an item is sent. True: it is dropped and costs no permit; the code that offered it handles the rest. */
  isObsolete?(item: T): boolean
  /** True: the item is never refused. The code that offers such items must limit their number. */
  isIndispensable?(item: T): boolean
}

/**
 * Flow control of one handler stream. Each item costs one permit. Items without a permit wait: higher priority first, and in
 * order of arrival within one priority. Items also wait while the transport is behind, because here they can be counted and
 * taken back.
 */
export class PermitQueue<T> {
  readonly #waiting = new PriorityFifo<T>()
  readonly #softLimit: number
  readonly #hardLimit: number
  #permits = 0
  #sent = 0
  #refused = 0
  #isTransportBehind = false
  #isPaused = false
  #isDelivering = false

  constructor(private readonly options: PermitQueueOptions<T>) {
    this.#softLimit = options.waitingMax
    this.#hardLimit = Math.ceil((options.waitingMax * 11) / 10)
  }

  get permits(): number {
    return this.#permits
  }

  get waiting(): number {
    return this.#waiting.size
  }

  waitingItems(): Iterable<T> {
    return this.#waiting.items()
  }

  /** Items sent since the start. */
  get sent(): number {
    return this.#sent
  }

  /** Items refused since the start. */
  get refused(): number {
    return this.#refused
  }

  /** An item must not be offered again while it waits. */
  offer(item: T, priority = 0): OfferOutcome {
    if (this.#canDeliver(priority) && this.#waiting.size === 0 && !this.#isDelivering) {
      this.#isDelivering = true
      try {
        this.#deliver(item)
      } finally {
        this.#isDelivering = false
      }
      if (this.#waiting.size > 0) this.#deliverWaiting()
      return 'sent'
    }
    const isFull = this.#waiting.size >= (priority > 0 ? this.#hardLimit : this.#softLimit)
    if (isFull && this.options.isIndispensable?.(item) !== true) {
      this.#refused++
      return 'refused'
    }
    this.#waiting.add(item, priority)
    if (this.#isPaused) this.#deliverWaiting()
    return 'queued'
  }

  /** Adds to the permits that are left. The sum is capped, because clients send the largest 64-bit number to mean "no limit". */
  addPermits(permits: number): void {
    if (!(permits > 0)) return
    this.#permits = Math.min(this.#permits + permits, Number.MAX_SAFE_INTEGER)
    this.#deliverWaiting()
  }

  /** The transport has caught up. */
  resume(): void {
    this.#isTransportBehind = false
    this.#deliverWaiting()
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Until `unpause` only items of infinite priority are sent, because they belong to messages that were sent before. */
  pause(): void {
    this.#isPaused = true
  }

  unpause(): void {
    this.#isPaused = false
    this.#deliverWaiting()
  }

  /** Takes back an item that waits. False: it does not wait (any more). */
  remove(item: T): boolean {
    return this.#waiting.remove(item)
  }

  /** Takes back all waiting items, in the order in which they would have been sent. */
  drain(): T[] {
    return this.#waiting.drain()
  }

  #canDeliver(priority: number): boolean {
    if (this.#isPaused && priority !== Number.POSITIVE_INFINITY) return false
    return this.#permits > 0 && !this.#isTransportBehind
  }

  /** `send` may offer items or add permits before it returns. This loop handles them afterwards, which keeps the order. */
  #deliverWaiting(): void {
    if (this.#isDelivering) return
    this.#isDelivering = true
    try {
      while (this.#waiting.size > 0 && this.#canDeliver(this.#waiting.highestPriority))
        this.#deliver(this.#waiting.shift()!)
    } finally {
      this.#isDelivering = false
    }
  }

  #deliver(item: T): void {
    if (this.options.isObsolete?.(item) === true) return
    this.#permits--
    this.#sent++
    if (!this.options.send(item)) this.#isTransportBehind = true
  }
}
