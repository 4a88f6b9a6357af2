import type { EngineBatch, Entry } from './engine.js'

// `batch` and `iterate` of a store are synchronous. These stand in for their results while the engine is being reopened.

/** Collects changes until there is an engine to take them. */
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

  /** Moves the changes into `batch`, and returns it. */
  replay(batch: EngineBatch): EngineBatch {
    for (const [key, value] of this.#changes) value === undefined ? batch.delete(key) : batch.put(key, value)
    this.discard()
    return batch
  }
}

/** Unlike an async generator, this closes the iteration also if it was never read. */
export function deferredIteration(
  opening: Promise<Required<Pick<AsyncIterator<Entry>, 'next' | 'return'>>>
): AsyncIterableIterator<Entry> {
  // The reader gets the error.
  opening.catch(() => {})
  return {
    [Symbol.asyncIterator]() {
      return this
    },
    next: async () => (await opening).next(),
    return: async () => (await opening).return()
  }
}
