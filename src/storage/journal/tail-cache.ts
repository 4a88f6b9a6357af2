import { JournalBlockReader } from './block-reader.js'
import type { EntryRun } from './entry-run-list.js'

interface CachedWrite {
  readonly serial: number
  /** Offset in the file. */
  readonly start: number
  /** Offset in the ring. */
  readonly at: number
  readonly length: number
}

const EVICTED_MAX = 1024

/**
 * A ring buffer that caches the most recent writes, because their entries are soon read back to be replicated and applied. Each write is
 * encoded directly into the ring, so caching it needs no allocation and no copy.
 */
export class TailCache {
  #ring: Buffer | undefined
  #writes: CachedWrite[] = []
  #oldest = 0
  #head = 0

  constructor(private readonly bytesMax: number) {}

  /** Returns a slice of the ring for the next write, evicting the older writes in it. A write larger than the ring gets its own buffer. */
  reserve(bytes: number): Buffer {
    if (bytes > this.bytesMax) return Buffer.allocUnsafeSlow(bytes)
    this.#ring ??= Buffer.allocUnsafeSlow(this.bytesMax)
    if (this.#head + bytes > this.bytesMax) {
      this.#evict(this.#head, this.bytesMax)
      this.#head = 0
    }
    this.#evict(this.#head, this.#head + bytes)
    return this.#ring.subarray(this.#head, this.#head + bytes)
  }

  /** Makes a write available to readers. `write` must be in the buffer from the last `reserve` call, and must already be durable. */
  commit(serial: number, start: number, write: Buffer): void {
    if (write.buffer !== this.#ring?.buffer) return
    this.#writes.push({ serial, start, at: this.#head, length: write.length })
    this.#head += write.length
  }

  /** Returns a copy of a run's record, or undefined if it is no longer in memory. */
  find({ serial, position, length }: EntryRun): Buffer | undefined {
    const write = this.#newestNotAfter(serial, position)
    if (write === undefined || write.serial !== serial || position >= write.start + write.length)
      return undefined
    const at = write.at + position - write.start
    const found = new JournalBlockReader(
      serial,
      Buffer.from(this.#ring!.subarray(at, at + length)),
      position
    ).read(position)
    return found.kind === 'record' ? found.bytes : undefined
  }

  #newestNotAfter(serial: number, position: number): CachedWrite | undefined {
    let low = this.#oldest
    let high = this.#writes.length
    while (low < high) {
      const middle = (low + high) >>> 1
      const write = this.#writes[middle]!
      const isNotAfter = write.serial < serial || (write.serial === serial && write.start <= position)
      if (isNotAfter) low = middle + 1
      else high = middle
    }
    return low > this.#oldest ? this.#writes[low - 1] : undefined
  }

  /** Evicts the writes that overlap this range of the ring, which are always the oldest writes. */
  #evict(from: number, to: number): void {
    while (this.#oldest < this.#writes.length) {
      const { at, length } = this.#writes[this.#oldest]!
      if (at >= to || at + length <= from) break
      this.#oldest++
    }
    if (this.#oldest <= EVICTED_MAX || this.#oldest * 2 <= this.#writes.length) return
    this.#writes = this.#writes.slice(this.#oldest)
    this.#oldest = 0
  }
}
