import { Mutex } from '../../src/kernel/index.js'
import { StorageBusyError } from '../../src/storage/index.js'

/**
 * Serializes writes. After a write fails, all further writes are rejected until `clearFailure` is called. Otherwise, `rocksdb` 5 would
 * append new records after the torn record in its write-ahead log. It would acknowledge those records, but lose them at the next startup.
 */
export class WriteQueue {
  readonly #mutex = new Mutex()
  #failure: Error | undefined

  constructor(private readonly waitingMax: number) {}

  get failure(): Error | undefined {
    return this.#failure
  }

  async run(write: () => Promise<void>): Promise<void> {
    const { pending } = this.#mutex
    if (pending >= this.waitingMax) {
      throw new StorageBusyError(
        `The write queue of the state store is full (${pending} batches): write fewer batches concurrently`
      )
    }
    await this.#mutex.run(() => this.#runNow(write))
  }

  async whenIdle(): Promise<void> {
    await this.#mutex.idle()
  }

  clearFailure(): void {
    this.#failure = undefined
  }

  async #runNow(write: () => Promise<void>): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure
    try {
      await write()
    } catch (error) {
      this.#failure = error as Error
      throw error
    }
  }
}
