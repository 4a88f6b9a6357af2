import { checkKey, type KeyValueBatch } from '../../src/storage/index.js'
import type { EngineBatch } from './engine.js'
import { sealValue } from './value-seal.js'

/**
 * An engine builds a batch in memory outside of the heap. A checkpoint is one batch and can't be split. It has all changes that were
 * applied during the previous checkpoint or found in the journal at a start, so a batch that is refused here would end the process at each
 * start. The engines were tested up to this size.
 */
export const BATCH_BYTES_MAX = 1500 * 1024 * 1024

export interface WriteOptions {
  readonly sync: boolean
  /** The number of puts and deletes in the batch. */
  readonly changes: number
}

/** Passes each change to the engine's own batch at once, so that a large batch is built in steps and written in one. */
export class StoreBatch implements KeyValueBatch {
  #length = 0
  #bytes = 0
  #isUsed = false

  constructor(
    private readonly batch: Omit<EngineBatch, 'write'>,
    private readonly writer: (options: WriteOptions) => Promise<void>,
    private readonly bytesMax: number
  ) {}

  get length(): number {
    return this.#length
  }

  put(key: Buffer, value: Buffer): void {
    this.#admit(key, value.length)
    this.batch.put(key, sealValue(key, value))
  }

  delete(key: Buffer): void {
    this.#admit(key, 0)
    this.batch.delete(key)
  }

  async write({ sync }: { readonly sync: boolean }): Promise<void> {
    this.#assertUnused()
    this.#isUsed = true
    await this.writer({ sync, changes: this.#length })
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
        `A batch of the state store has at most ${this.bytesMax} bytes: write more, smaller ones`
      )
    }
    this.#bytes = bytes
    this.#length++
  }

  #assertUnused(): void {
    if (this.#isUsed) throw new Error('This batch was already written or discarded: make a new one')
  }
}
