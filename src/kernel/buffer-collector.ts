import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** Well below the 64 MiB of new off-heap memory at which V8 starts a full collection. */
export const COLLECTED_BYTES = 16 * 1024 * 1024

let collect: ((options: { type: 'minor' }) => void) | undefined

/**
 * Frees large, short-lived buffers by collecting the young generation. During a replay or a backup, a thread allocates so little on its own
 * heap that V8 would not do so in time. Node.js 24 then runs full collections instead, which pause all calls ten times as long.
 */
export class BufferCollector {
  #bytes = 0

  /** Counts buffers that this thread has allocated or received. */
  count(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes < COLLECTED_BYTES) return
    this.#bytes = 0
    collect ??= exposeCollector()
    collect({ type: 'minor' })
  }
}

function exposeCollector(): (options: { type: 'minor' }) => void {
  setFlagsFromString('--expose-gc')
  return runInNewContext('gc')
}
