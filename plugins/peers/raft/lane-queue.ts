import { type GroupMessage, MessageType, recordBytesMax } from '../../../src/consensus/index.js'
import { Fifo } from '../../../src/kernel/index.js'
import { FRAME_BYTES_MAX } from '../../../src/peers/index.js'

/**
 * The send queue for one lane to one peer, bounded in bytes. An empty queue accepts a message of any size. Only the latest heartbeat of
 * each group is retained, because it supersedes the earlier ones.
 */
export class LaneQueue {
  readonly #waiting = new Fifo<GroupMessage>()
  readonly #heartbeats = new Map<number, GroupMessage>()
  readonly #responses = new Map<number, GroupMessage>()
  #bytes = 0

  constructor(readonly bytesMax: number) {}

  get bytes(): number {
    return this.#bytes
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0 && this.#heartbeats.size === 0 && this.#responses.size === 0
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
    while (this.#waiting.length > 0) {
      const size = recordBytesMax(this.#waiting.first!)
      if (bytes > 0 && bytes + size > FRAME_BYTES_MAX) break
      bytes += size
      taken.push(this.#waiting.shift()!)
    }
    this.#bytes -= bytes
    return taken
  }

  /** Discards all messages and returns how many there were. */
  clear(): number {
    const count = this.#waiting.length + this.#heartbeats.size + this.#responses.size
    this.#waiting.clear()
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
}
