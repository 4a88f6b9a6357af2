import type { Clock } from '../../kernel/index.js'
import { BurstWriter } from '../flow/burst-writer.js'
import { encodeUnsubscribeById } from './handler-messages.js'

/** Memory of a queued message, beyond its content. */
const ENTRY_BYTES = 128

export interface FeedOutput {
  hasBackpressure(): boolean
  write(message: Buffer): void
  /** Called when a backlog has formed or been sent. Queries must wait behind it, or an initial result could overtake its announcement. */
  backlogChanged(hasBacklog: boolean): void
  /** Called when the backlog has reached its limit, because the receiver is not reading. */
  overflowed(): void
}

interface Entry {
  readonly id: string
  readonly isAnnouncement: boolean
  /** Undefined once the entry has been withdrawn. */
  message: Buffer | undefined
  readonly bytes: number
  next: Entry | undefined
}

/**
 * Sends the messages about subscription queries to one handler, in order and with backpressure. If a subscription query ends before its
 * announcement was sent, the handler never hears of it.
 */
export class SubscriptionFeed {
  #head: Entry | undefined
  #tail: Entry | undefined
  /** The queued entries of each subscription query that the handler does not know yet. */
  readonly #unannounced = new Map<string, Entry[]>()
  #bytes = 0
  #isClosed = false
  #hasBacklog = false
  #isBatching = false
  readonly #writer: BurstWriter

  /** `bytesMax` limits the memory that only the backlog retains. */
  constructor(
    clock: Pick<Clock, 'defer'>,
    private readonly out: FeedOutput,
    private readonly bytesMax: number
  ) {
    this.#writer = new BurstWriter(clock, {
      hasBackpressure: () => out.hasBackpressure(),
      writeNext: () => this.#writeNext()
    })
  }

  /** Announces a subscription query. The message is not counted, because the subscription query holds it anyway. */
  subscribe(id: string, message: Buffer): void {
    this.#add({ id, isAnnouncement: true, message, bytes: ENTRY_BYTES + id.length, next: undefined })
  }

  /** Sends a request for the initial result. */
  request(id: string, message: Buffer): void {
    this.#add({ id, isAnnouncement: false, message, bytes: ENTRY_BYTES + message.length, next: undefined })
  }

  /** Ends a subscription query. Behind a backlog, only its id is sent, so that a mass unsubscribe does not retain every request. */
  unsubscribe(id: string, message?: Buffer): void {
    const unsent = this.#unannounced.get(id)
    if (unsent === undefined) {
      const isIdle = this.#head === undefined && !this.out.hasBackpressure()
      this.request(id, isIdle && message !== undefined ? message : encodeUnsubscribeById(id))
      return
    }
    this.#unannounced.delete(id)
    for (const entry of unsent) entry.message = undefined
  }

  /** Queues all messages that `add` passes to this feed before sending any, so that they are sent in slices. */
  batch(add: () => void): void {
    this.#isBatching = true
    try {
      add()
    } finally {
      this.#isBatching = false
    }
    this.#send()
  }

  /** Continues after the transport has drained. */
  resume(): void {
    this.#writer.run()
  }

  close(): void {
    this.#isClosed = true
    this.#head = undefined
    this.#tail = undefined
    this.#unannounced.clear()
    this.#setBacklog(false)
  }

  #add(entry: Entry): void {
    if (this.#isClosed) return
    const mustWait = this.#head !== undefined || this.out.hasBackpressure()
    if (mustWait && this.#bytes + entry.bytes > this.bytesMax) {
      this.out.overflowed()
      return
    }
    if (entry.isAnnouncement) this.#unannounced.set(entry.id, [entry])
    else this.#unannounced.get(entry.id)?.push(entry)
    this.#bytes += entry.bytes
    if (this.#tail === undefined) this.#head = entry
    else this.#tail.next = entry
    this.#tail = entry
    if (!this.#isBatching) this.#send()
  }

  #send(): void {
    this.#writer.run()
    this.#setBacklog(this.#head !== undefined)
  }

  #setBacklog(hasBacklog: boolean): void {
    if (hasBacklog === this.#hasBacklog) return
    this.#hasBacklog = hasBacklog
    this.out.backlogChanged(hasBacklog)
  }

  #writeNext(): boolean {
    const entry = this.#head
    if (entry === undefined) return false
    this.#head = entry.next
    if (this.#head === undefined) this.#tail = undefined
    this.#bytes -= entry.bytes
    if (entry.message !== undefined) {
      if (entry.isAnnouncement) this.#unannounced.delete(entry.id)
      this.out.write(entry.message)
    }
    if (this.#head === undefined) this.#setBacklog(false)
    return true
  }
}
