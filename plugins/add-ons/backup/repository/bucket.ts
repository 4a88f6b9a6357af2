import { reasonOf } from '../../../../src/kernel/index.js'
import type { ObjectStore } from '../../../../src/storage/index.js'
import { BucketError } from './backup-repository.js'

/** Enough for the blocks of about 8 TB. */
const ENTRIES_MAX = 2_000_000

/** An `ObjectStore` as one task uses it: `signal` cancels all calls, and every failure is a BucketError that names the URL. */
export class Bucket {
  constructor(
    private readonly store: ObjectStore,
    readonly signal: AbortSignal,
    private readonly beforeCall = () => {}
  ) {}

  /** Returns a view whose calls are also cancelled by `signal`. `beforeCall` may abort it. */
  guarded(signal: AbortSignal, beforeCall: () => void): Bucket {
    return new Bucket(this.store, AbortSignal.any([this.signal, signal]), beforeCall)
  }

  async get(url: string, bytesMax: number): Promise<Buffer | undefined> {
    const content = await this.#call('read', url, () => this.store.get(url, bytesMax, this.signal))
    return content && Buffer.from(content.buffer, content.byteOffset, content.length)
  }

  put(url: string, content: Buffer): Promise<void> {
    return this.#call('write', url, () => this.store.put(url, content, this.signal))
  }

  delete(url: string): Promise<void> {
    return this.#call('delete', url, () => this.store.delete(url, this.signal))
  }

  /** Returns the size of each object in a directory by name. A subdirectory has no size. */
  list(directory: string): Promise<Map<string, number | undefined>> {
    return this.#call('list', directory, async () => {
      const sizes = new Map<string, number | undefined>()
      for await (const { name, bytes } of this.store.list(`${directory}/`, this.signal))
        if (sizes.set(name, bytes).size > ENTRIES_MAX)
          throw new Error(`it has more than ${ENTRIES_MAX} entries. Use another prefix`)
      return sizes
    })
  }

  /** Returns whether a directory has no entry. Some servers go on listing one whose objects have all been deleted. */
  isEmpty(directory: string): Promise<boolean> {
    return this.#call('list', directory, async () => {
      for await (const _ of this.store.list(`${directory}/`, this.signal)) return false
      return true
    })
  }

  async #call<T>(verb: string, url: string, request: () => Promise<T>): Promise<T> {
    try {
      this.beforeCall()
      this.signal.throwIfAborted()
      return await request()
    } catch (error) {
      throw new BucketError(`Cannot ${verb} ${url}: ${reasonOf(error)}`)
    }
  }
}
