import { batched, Mutex } from '../../../kernel/index.js'
import type { KeyValueStore } from '../../../storage/index.js'
import { firstKeySpace, otherKeySpace } from './keys.js'
import { purgeKeySpaces } from './purge.js'

/** Deletes whole key spaces from the state store. One purge runs at a time, and the requests that wait for it share the next one. */
export class KeySpacePurger {
  readonly #mutex = new Mutex()
  readonly purge = batched<number>(this.#mutex, keySpaces =>
    purgeKeySpaces(this.store, this.keyKinds, keySpaces)
  )

  constructor(
    private readonly store: KeyValueStore,
    private readonly keyKinds: readonly number[]
  ) {}

  /** Context ids are never reused. So keys that a crash leaves behind take disk space, but are never read. */
  async purgeContext(contextId: number): Promise<void> {
    const keySpace = firstKeySpace(contextId)
    await this.purge(keySpace)
    await this.purge(otherKeySpace(keySpace))
  }

  /** Resolves when all purges that were requested so far have ended. */
  idle(): Promise<void> {
    return this.#mutex.idle()
  }
}
