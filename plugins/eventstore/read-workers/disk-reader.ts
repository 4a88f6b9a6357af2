import type { Limiter } from '../../../src/kernel/index.js'

/** The two ways to read a file. Both return the number of bytes read. */
export interface DescriptorReads {
  readBlocking(descriptor: number, target: Buffer, position: number): number
  readInPool(descriptor: number, target: Buffer, position: number): Promise<number>
  nowMs(): number
}

/** A blocking read is worthwhile if it takes less than a trip through the thread pool, plus the time to copy its bytes. */
const POOL_TRIP_MS = 0.03
const COPY_MS_PER_BYTE = 2e-6
/** A read that was merely preempted looks slow too, so it takes several slow reads to exceed `WAITED_MS_MAX`. */
const COUNTED_MS_MAX = 0.5
const WAITED_MS_MAX = 1
/** After this many reads in the thread pool, blocking reads are tried again. */
export const POOL_READS = 256

/**
 * Reads files for a worker. A blocking read from the page cache costs a tenth as much as a read through the thread pool. But a worker that
 * blocks on the disk has only one read in flight, and delays its other jobs. Node.js cannot ask whether data is cached, so this class times
 * its blocking reads, and switches to the thread pool for a while when they are slow.
 */
export class DiskReader {
  #waitedMs = 0
  #poolReadsLeft = 0

  constructor(private readonly reads: DescriptorReads) {}

  /** Fills `target`, or fails. `limiter` bounds the reads in the thread pool. */
  read(descriptor: number, target: Buffer, position: number, limiter: Limiter): void | Promise<void> {
    const { reads } = this
    if (this.#poolReadsLeft > 0) {
      this.#poolReadsLeft--
      return limiter.run(async () =>
        requireFull(await reads.readInPool(descriptor, target, position), target)
      )
    }
    const startedMs = reads.nowMs()
    requireFull(reads.readBlocking(descriptor, target, position), target)
    const excessMs = reads.nowMs() - startedMs - POOL_TRIP_MS - COPY_MS_PER_BYTE * target.length
    this.#waitedMs = Math.max(0, this.#waitedMs + Math.min(excessMs, COUNTED_MS_MAX))
    if (this.#waitedMs <= WAITED_MS_MAX) return
    this.#waitedMs = WAITED_MS_MAX
    this.#poolReadsLeft = POOL_READS
  }
}

function requireFull(readBytes: number, target: Buffer): void {
  if (readBytes < target.length) throw new Error('short read')
}
