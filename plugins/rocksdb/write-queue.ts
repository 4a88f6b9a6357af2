import { Mutex } from '../../src/kernel/index.js'
import { StorageBusyError } from '../../src/storage/index.js'

/**
 * Runs one write at a time. After a failed write it refuses all others until `forget`: `rocksdb` 5 would continue after the torn record in
 * its log, confirm synced writes, and lose them all at the next start.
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
        `${pending} batches wait for the state store, which is the limit: write fewer at once`
      )
    }
    await this.#mutex.run(() => this.#runNow(write))
  }

  async whenIdle(): Promise<void> {
    await this.#mutex.idle()
  }

  forget(): void {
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
