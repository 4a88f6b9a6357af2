import type { EngineBatch, Entry } from './engine.js'

// A store's `batch` and `iterate` methods are synchronous, so they use these proxies while the engine is being reopened.

/** Buffers changes until an engine is available. */
export class DeferredBatch implements Omit<EngineBatch, 'write'> {
  #changes: (readonly [key: Buffer, value?: Buffer])[] = []

  put(key: Buffer, value: Buffer): void {
    this.#changes.push([Buffer.from(key), value])
  }

  delete(key: Buffer): void {
    this.#changes.push([Buffer.from(key)])
  }

  discard(): void {
    this.#changes = []
  }

  /** Moves the buffered changes into `batch`, and returns `batch`. */
  replay(batch: EngineBatch): EngineBatch {
    for (const [key, value] of this.#changes) value === undefined ? batch.delete(key) : batch.put(key, value)
    this.discard()
    return batch
  }
}

/**
 * Returns a proxy for an iterator that is still being opened. It is not an async generator, because a generator that is never read would
 * not close the underlying iterator.
 */
export function deferredIterator(
  opening: Promise<Required<Pick<AsyncIterator<Entry>, 'next' | 'return'>>>
): AsyncIterableIterator<Entry> {
  // The error surfaces in `next` or `return`.
  opening.catch(() => {})
  return {
    [Symbol.asyncIterator]() {
      return this
    },
    next: async () => (await opening).next(),
    return: async () => (await opening).return()
  }
}
