import { readFileSync } from 'node:fs'
import type { Limiter } from '../../../src/kernel/index.js'

/** The two ways to read a file. Both return the number of bytes read. */
export interface DescriptorReads {
  readBlocking(descriptor: number, target: Buffer, position: number): number
  readInPool(descriptor: number, target: Buffer, position: number): Promise<number>
  nowMs(): number
  /** See `threadDiskBytes`. */
  diskBytes(): number | undefined
}

/** A blocking read is worthwhile if it takes less than a trip through the thread pool, plus the time to copy its bytes. */
const POOL_TRIP_MS = 0.03
const COPY_MS_PER_BYTE = 2e-6
/** It takes several slow reads to exceed `WAITED_MS_MAX`, because one says little about the next. */
const COUNTED_MS_MAX = 0.5
const WAITED_MS_MAX = 1
/** After this many reads in the thread pool, blocking reads are tried again. */
export const POOL_READS = 256

/**
 * Reads files for a worker. A blocking read from the page cache costs a tenth as much as a read through the thread pool. But a worker that
 * blocks on the disk has only one read in flight, and delays its other jobs. Node.js cannot ask whether data is cached, so this class times
 * its blocking reads, and switches to the thread pool for a while when they are slow. A busy processor makes them slow too, and the pool
 * would only add to its load. So a slow read counts only if the kernel confirms that this thread has used the disk.
 */
export class DiskReader {
  #waitedMs = 0
  #poolReadsLeft = 0
  #diskBytes = 0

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
    if (excessMs > 0 && !this.#mayHaveUsedDisk()) return
    this.#waitedMs = Math.max(0, this.#waitedMs + Math.min(excessMs, COUNTED_MS_MAX))
    if (this.#waitedMs <= WAITED_MS_MAX) return
    this.#waitedMs = WAITED_MS_MAX
    this.#poolReadsLeft = POOL_READS
  }

  /** Returns false if every read since the last call was served from the page cache. */
  #mayHaveUsedDisk(): boolean {
    const before = this.#diskBytes
    const bytes = this.reads.diskBytes()
    if (bytes === undefined) return true
    this.#diskBytes = bytes
    return bytes > before
  }
}

/** Returns the bytes that the calling thread has fetched from storage (proc_pid_io(5)), or undefined if the system does not tell. */
export function threadDiskBytes(): number | undefined {
  try {
    return Number(/^read_bytes: (\d+)/m.exec(readFileSync('/proc/thread-self/io', 'utf8'))![1])
  } catch {
    return undefined
  }
}

function requireFull(readBytes: number, target: Buffer): void {
  if (readBytes < target.length) throw new Error('short read')
}
