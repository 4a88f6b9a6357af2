import { type GroupMessage, MessageType, recordBytesMax } from '../../../src/consensus/index.js'
import { FRAME_BYTES_MAX } from '../../../src/peers/index.js'

/**
 * The send queue for one lane to one peer, bounded in bytes. An empty queue accepts a message of any size. Only the latest heartbeat of
 * each group is retained, because it supersedes the earlier ones.
 */
export class LaneQueue {
  #waiting: GroupMessage[] = []
  /** Index of the first message in `#waiting` that has not been taken. */
  #next = 0
  readonly #heartbeats = new Map<number, GroupMessage>()
  readonly #responses = new Map<number, GroupMessage>()
  #bytes = 0

  constructor(readonly bytesMax: number) {}

  get bytes(): number {
    return this.#bytes
  }

  get isEmpty(): boolean {
    return this.#next === this.#waiting.length && this.#heartbeats.size === 0 && this.#responses.size === 0
  }

  /** Queues a message, or returns false if the queue is full. Heartbeats always fit, because there is at most one per group. */
  add(message: GroupMessage): boolean {
    const newest = this.#newestOf(message)
    if (newest !== undefined) {
      newest.set(message.group, message)
      return true
    }
    const bytes = recordBytesMax(message)
    if (this.#bytes > 0 && this.#bytes + bytes > this.bytesMax) return false
    this.#bytes += bytes
    this.#waiting.push(message)
    return true
  }

  /** Dequeues the heartbeats, followed by about one frame's worth of other messages in order. */
  take(): readonly GroupMessage[] {
    const taken: GroupMessage[] = []
    this.#drain(this.#heartbeats, taken)
    this.#drain(this.#responses, taken)
    let bytes = 0
    while (this.#next < this.#waiting.length) {
      const message = this.#waiting[this.#next] as GroupMessage
      const size = recordBytesMax(message)
      if (bytes > 0 && bytes + size > FRAME_BYTES_MAX) break
      bytes += size
      taken.push(message)
      this.#next++
    }
    this.#bytes -= bytes
    this.#compact()
    return taken
  }

  /** Discards all messages and returns how many there were. */
  clear(): number {
    const count = this.#waiting.length - this.#next + this.#heartbeats.size + this.#responses.size
    this.#waiting = []
    this.#next = 0
    this.#bytes = 0
    this.#heartbeats.clear()
    this.#responses.clear()
    return count
  }

  #newestOf({ message }: GroupMessage): Map<number, GroupMessage> | undefined {
    if (message.type === MessageType.heartbeat) return this.#heartbeats
    return message.type === MessageType.heartbeatResponse ? this.#responses : undefined
  }

  #drain(newest: Map<number, GroupMessage>, taken: GroupMessage[]): void {
    if (newest.size === 0) return
    for (const message of newest.values()) taken.push(message)
    newest.clear()
  }

  #compact(): void {
    if (this.#next === this.#waiting.length) this.#waiting = []
    else if (this.#next < 1024 || this.#next * 2 < this.#waiting.length) return
    else this.#waiting = this.#waiting.slice(this.#next)
    this.#next = 0
  }
}
