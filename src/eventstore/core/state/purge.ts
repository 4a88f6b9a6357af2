import { batched, Mutex } from '../../../kernel/index.js'
import type { KeyRange, KeyValueStore } from '../../../storage/index.js'
import { contextBucket, firstKeySpace, KeyKind, otherKeySpace, prefixEnd } from './keys.js'

const PURGE_BATCH = 1000

/**
 * Removes every key of these key spaces. Keys that a crash leaves behind are removed when the context is opened again. Most of the
 * spaces are empty then, and one search skips all of them up to the next key.
 */
export async function purgeKeySpaces(
  store: KeyValueStore,
  keyKinds: readonly number[],
  keySpaces: readonly number[]
): Promise<void> {
  const sorted = keySpaces.toSorted((a, b) => a - b)
  for (const kind of [...keyKinds, KeyKind.manifest]) {
    for (let next = await firstUsed(store, kind, sorted); next !== undefined; ) {
      const used = next
      const gte = contextBucket(kind, used)
      if (sorted.includes(used)) await purgeRange(store, gte, prefixEnd(gte))
      next = await firstUsed(
        store,
        kind,
        sorted.filter(keySpace => keySpace > used)
      )
    }
  }
}

export async function hasKeys(
  store: KeyValueStore,
  keyKinds: readonly number[],
  keySpace: number
): Promise<boolean> {
  for (const kind of keyKinds) if ((await firstUsed(store, kind, [keySpace])) !== undefined) return true
  return false
}

/** The first key space with a key of this kind, among `sorted` or between them. */
async function firstUsed(
  store: KeyValueStore,
  kind: number,
  sorted: readonly number[]
): Promise<number | undefined> {
  if (sorted.length === 0) return undefined
  const gte = contextBucket(kind, sorted[0]!)
  const lt = prefixEnd(contextBucket(kind, sorted.at(-1)!))
  for await (const [key] of store.iterate({ gte, lt, limit: 1 })) return key.readUInt32BE(1)
  return undefined
}

export async function purgeRange(store: KeyValueStore, gte: Buffer, lt: Buffer): Promise<void> {
  for (;;) {
    const keys = await keysIn(store, { gte, lt, limit: PURGE_BATCH })
    if (keys.length === 0) return
    const batch = store.batch()
    for (const key of keys) batch.delete(key)
    await batch.write({ sync: false })
    if (keys.length < PURGE_BATCH) return
  }
}

/** Returns the keys in a range. Call it before opening the batch that deletes them, so that a read error cannot leak the batch. */
export async function keysIn(store: KeyValueStore, range: KeyRange): Promise<Buffer[]> {
  const keys: Buffer[] = []
  for await (const [key] of store.iterate(range)) keys.push(key)
  return keys
}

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
