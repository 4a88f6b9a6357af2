import { checkKey, type KeyValueBatch } from '../../src/storage/index.js'
import type { EngineBatch } from './engine.js'
import { appendChecksum } from './value-checksum.js'

/**
 * Maximum size of a batch. Engines build batches in off-heap memory, and have been tested up to this size. The limit is high because a
 * checkpoint must be written as a single batch. That batch can hold all changes made during the previous checkpoint, or all changes
 * replayed from the journal. Rejecting it would crash the process on every restart.
 */
export const BATCH_BYTES_MAX = 1500 * 1024 * 1024

/** Forwards each change to the engine's batch immediately, so that a large batch is built incrementally but written atomically. */
export class StoreBatch implements KeyValueBatch {
  #length = 0
  #bytes = 0
  #isUsed = false

  constructor(
    private readonly batch: Omit<EngineBatch, 'write'>,
    private readonly writer: (sync: boolean) => Promise<void>,
    private readonly bytesMax: number
  ) {}

  get length(): number {
    return this.#length
  }

  put(key: Buffer, value: Buffer): void {
    this.#admit(key, value.length)
    this.batch.put(key, appendChecksum(key, value))
  }

  delete(key: Buffer): void {
    this.#admit(key, 0)
    this.batch.delete(key)
  }

  async write({ sync }: { readonly sync: boolean }): Promise<void> {
    this.#assertUnused()
    this.#isUsed = true
    await this.writer(sync)
  }

  discard(): void {
    if (this.#isUsed) return
    this.#isUsed = true
    this.batch.discard()
  }

  #admit(key: Buffer, valueBytes: number): void {
    this.#assertUnused()
    checkKey(key)
    const bytes = this.#bytes + key.length + valueBytes
    if (bytes > this.bytesMax) {
      throw new RangeError(
        `A state store batch must not exceed ${this.bytesMax} bytes: split it into smaller batches`
      )
    }
    this.#bytes = bytes
    this.#length++
  }

  #assertUnused(): void {
    if (this.#isUsed) throw new Error('This batch has already been written or discarded: create a new one')
  }
}
