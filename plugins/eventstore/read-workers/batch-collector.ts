import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

/** Well below the 64 MiB of new off-heap memory at which V8 starts a full collection. */
export const COLLECTED_BYTES = 16 * 1024 * 1024

/**
 * Frees the buffers that workers have handed over, by collecting the young generation. During a replay, the main thread allocates so little
 * on its own heap that V8 would not do so in time. Node.js 24 then runs full collections instead, which pause all calls ten times as long.
 */
export class BatchCollector {
  #bytes = 0
  #collect: ((options: { type: 'minor' }) => void) | undefined

  received(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes < COLLECTED_BYTES) return
    this.#bytes = 0
    this.#collect ??= exposeCollector()
    this.#collect({ type: 'minor' })
  }
}

function exposeCollector(): (options: { type: 'minor' }) => void {
  setFlagsFromString('--expose-gc')
  return runInNewContext('gc')
}
