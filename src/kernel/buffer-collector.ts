import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** Well below the 64 MiB of new off-heap memory at which V8 starts a full collection. */
export const COLLECTED_BYTES = 16 * 1024 * 1024

const FULL_COLLECTION_BYTES = 32 * 1024 * 1024
const POLL_MS = 50

let gc: ((options?: { type: 'minor' }) => void) | undefined

/**
 * Frees large, short-lived buffers by collecting the young generation. During a replay or a backup, a thread allocates so little on its own
 * heap that V8 would not do so in time. It then runs full collections instead, which pause all calls ten times as long.
 */
export class BufferCollector {
  #bytes = 0

  /** Counts buffers that this thread has allocated or received. */
  count(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes < COLLECTED_BYTES) return
    this.#bytes = 0
    collector()({ type: 'minor' })
  }
}

/**
 * Frees a large buffer that has waited for I/O, which otherwise only a full collection would do. Neither it nor another view of its memory
 * may be used afterwards. Does nothing for a part of a larger buffer, such as Node's pool.
 */
export function freeBuffer({ buffer, byteLength }: Buffer): void {
  if (buffer instanceof ArrayBuffer && byteLength === buffer.byteLength && byteLength > Buffer.poolSize)
    buffer.transfer(0)
}

/**
 * Runs `work`, and a full collection whenever buffers have grown by 32 MiB. That also frees those that have waited for I/O, but
 * pauses the thread, so it suits a command and not a server.
 */
export function withFullCollections<T>(work: () => Promise<T>): Promise<T> {
  // With its usual margin, V8 would add a slower collection of its own after every few buffers.
  setFlagsFromString('--heap-growing-percent=300')
  let leastBytes = Number.POSITIVE_INFINITY
  const timer = setInterval(() => {
    const bytes = getHeapStatistics().external_memory
    leastBytes = Math.min(leastBytes, bytes)
    if (bytes - leastBytes < FULL_COLLECTION_BYTES) return
    collector()()
    leastBytes = bytes
  }, POLL_MS)
  return work().finally(() => clearInterval(timer))
}

function collector(): NonNullable<typeof gc> {
  if (gc === undefined) setFlagsFromString('--expose-gc')
  gc ??= runInNewContext('gc')
  return gc!
}
