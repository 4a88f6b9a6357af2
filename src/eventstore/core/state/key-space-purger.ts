import type { KeyValueStore } from '../../../storage/index.js'
import { firstKeySpace, otherKeySpace } from './keys.js'
import { purgeKeySpaces } from './purge.js'
import { sharedTurn } from './shared-turn.js'

/** Deletes whole key spaces from the state store. One purge runs at a time, and the requests that wait for it share the next one. */
export class KeySpacePurger {
  readonly purge = sharedTurn<number>(
    task => this.#enqueue(task),
    keySpaces => purgeKeySpaces(this.store, keySpaces)
  )
  #last: Promise<void> = Promise.resolve()

  constructor(private readonly store: KeyValueStore) {}

  /** Context ids are never reused. So keys that a crash leaves behind take disk space, but are never read. */
  async purgeContext(contextId: number): Promise<void> {
    const keySpace = firstKeySpace(contextId)
    await this.purge(keySpace)
    await this.purge(otherKeySpace(keySpace))
  }

  /** Resolves when all purges that were requested so far have ended. */
  idle(): Promise<void> {
    return this.#last
  }

  #enqueue(task: () => Promise<void>): Promise<void> {
    const purging = this.#last.then(task)
    this.#last = purging.catch(() => {})
    return purging
  }
}
