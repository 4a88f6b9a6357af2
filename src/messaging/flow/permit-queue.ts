import { PriorityFifo } from './priority-fifo.js'

/** The result of `PermitQueue.offer`: the item was sent, queued, or rejected because the queue is full. */
export type OfferOutcome = 'sent' | 'queued' | 'rejected'

export interface PermitQueueOptions<T> {
  /** Queue length at which items with priority 0 or lower are rejected. At 110% of this length, all items are rejected. */
  readonly waitingMax: number
  /** Sends one item. Returns false to signal backpressure, after which nothing is sent until `resume`. */
  send(item: T): boolean
  /** Called just before an item is sent. Returns true to drop the item without using a permit. The queue's owner does any cleanup. */
  isObsolete?(item: T): boolean
  /** Returns true if the item must be accepted even when the queue is full. The queue's owner must bound the number of these items. */
  isIndispensable?(item: T): boolean
  readonly permits?: PermitCounter
}

/** Counts the permits of a receiver that returns one for each item. */
export class PermitCounter {
  protected balance = 0

  get available(): number {
    return this.balance
  }

  /** The total is capped, because clients send the largest 64-bit integer to mean "unlimited". */
  add(permits: number): void {
    this.balance = Math.min(this.balance + permits, Number.MAX_SAFE_INTEGER)
  }

  /** Returns whether an item with this priority may be sent. */
  allows(_priority: number): boolean {
    return this.balance > 0
  }

  spend(_priority: number): void {
    this.balance--
  }
}

/**
 * Permit-based flow control for one handler stream. By default, each item costs one permit. When none are left, items are queued by descending
 * priority, FIFO within a priority. Items are also queued during backpressure, because they could not be counted or removed once they are
 * in the transport's buffer.
 */
export class PermitQueue<T> {
  readonly #waiting = new PriorityFifo<T>()
  readonly #softLimit: number
  readonly #hardLimit: number
  readonly #permits: PermitCounter
  #hasBackpressure = false
  #isPaused = false
  #holds = 0
  #isDelivering = false

  constructor(private readonly options: PermitQueueOptions<T>) {
    this.#permits = options.permits ?? new PermitCounter()
    this.#softLimit = options.waitingMax
    this.#hardLimit = Math.ceil((options.waitingMax * 11) / 10)
  }

  get permits(): number {
    return this.#permits.available
  }

  get waiting(): number {
    return this.#waiting.size
  }

  waitingItems(): Iterable<T> {
    return this.#waiting.items()
  }

  /** Sends an item if possible, and otherwise queues or rejects it. The item must not already be queued. */
  offer(item: T, priority = 0): OfferOutcome {
    const isNext = this.#waiting.size === 0 || priority > this.#waiting.highestPriority
    if (isNext && this.#canDeliver(priority) && !this.#isDelivering) {
      this.#isDelivering = true
      try {
        this.#deliver(item, priority)
      } finally {
        this.#isDelivering = false
      }
      if (this.#waiting.size > 0) this.deliverWaiting()
      return 'sent'
    }
    const isFull = this.#waiting.size >= (priority > 0 ? this.#hardLimit : this.#softLimit)
    if (isFull && this.options.isIndispensable?.(item) !== true) return 'rejected'
    this.#waiting.add(item, priority)
    return 'queued'
  }

  /** Adds permits and sends queued items. */
  addPermits(permits: number): void {
    if (!(permits > 0)) return
    this.#permits.add(permits)
    this.deliverWaiting()
  }

  /** Resumes sending after the transport has drained. */
  resume(): void {
    this.#hasBackpressure = false
    this.deliverWaiting()
  }

  /** Stops all delivery until a matching call with `false`, so that messages outside this queue can go first. Holds nest. */
  hold(isHeld: boolean): void {
    this.#holds += isHeld ? 1 : -1
    this.deliverWaiting()
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Pauses delivery until `unpause`. Items with infinite priority are still sent, because they refer to messages already delivered. */
  pause(): void {
    this.#isPaused = true
  }

  unpause(): void {
    this.#isPaused = false
    this.deliverWaiting()
  }

  /** Removes a queued item. Returns false if it is not in the queue. */
  remove(item: T): boolean {
    return this.#waiting.remove(item)
  }

  /** Removes and returns all queued items, in the order in which they would have been sent. */
  drain(): T[] {
    return this.#waiting.drain()
  }

  #canDeliver(priority: number): boolean {
    if (this.#isPaused && priority !== Number.POSITIVE_INFINITY) return false
    return this.#permits.allows(priority) && !this.#hasBackpressure && this.#holds === 0
  }

  /**
   * Sends the queued items that have permits. `send` may call `offer` or `addPermits` re-entrantly. To preserve order, only the outermost
   * call sends items.
   */
  deliverWaiting(): void {
    if (this.#isDelivering) return
    this.#isDelivering = true
    try {
      while (this.#waiting.size > 0 && this.#canDeliver(this.#waiting.highestPriority)) {
        const priority = this.#waiting.highestPriority
        this.#deliver(this.#waiting.shift()!, priority)
      }
    } finally {
      this.#isDelivering = false
    }
  }

  #deliver(item: T, priority: number): void {
    if (this.options.isObsolete?.(item) === true) return
    this.#permits.spend(priority)
    if (!this.options.send(item)) this.#hasBackpressure = true
  }
}
