import { batched, Mutex } from '../../../kernel/index.js'
import type { KeyRange, KeyValueStore } from '../../../storage/index.js'
import {
  alternateKeySpace,
  bucketForContext,
  bucketRange,
  initialKeySpace,
  KeyKind,
  prefixEnd
} from './keys.js'

const PURGE_BATCH = 1000

/**
 * Deletes every key in these key spaces. Reopening a context repeats its purge, in case a crash interrupted it. Most key spaces are already
 * empty by then, so the scan skips consecutive empty key spaces with a single seek.
 */
export async function purgeKeySpaces(
  store: KeyValueStore,
  keyKinds: readonly number[],
  keySpaces: readonly number[]
): Promise<void> {
  const sorted = keySpaces.toSorted((a, b) => a - b)
  for (const kind of [...keyKinds, KeyKind.manifest]) {
    let used = await firstUsed(store, kind, sorted)
    while (used !== undefined) {
      if (sorted.includes(used)) await purgeRange(store, bucketRange(kind, used))
      const later = sorted.filter(keySpace => keySpace > used!)
      used = await firstUsed(store, kind, later)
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

/** Returns the lowest key space that has a key of this kind. It may be any value between the first and last elements of `sorted`. */
async function firstUsed(
  store: KeyValueStore,
  kind: number,
  sorted: readonly number[]
): Promise<number | undefined> {
  if (sorted.length === 0) return undefined
  const gte = bucketForContext(kind, sorted[0]!)
  const lt = prefixEnd(bucketForContext(kind, sorted.at(-1)!))
  for await (const [key] of store.iterate({ gte, lt, limit: 1 })) return key.readUInt32BE(1)
  return undefined
}

/** Deletes all keys in `[gte, lt)`, in batches and without an fsync. */
export async function purgeRange(store: KeyValueStore, { gte, lt }: KeyRange): Promise<void> {
  for (;;) {
    const keys = await listKeys(store, { gte, lt, limit: PURGE_BATCH })
    if (keys.length === 0) return
    const batch = store.batch()
    for (const key of keys) batch.delete(key)
    await batch.write({ sync: false })
    if (keys.length < PURGE_BATCH) return
  }
}

/** Returns the keys in a range. To delete them, call this before opening the batch. Otherwise a read error would leak the batch. */
export async function listKeys(store: KeyValueStore, range: KeyRange): Promise<Buffer[]> {
  const keys: Buffer[] = []
  for await (const [key] of store.iterate(range)) keys.push(key)
  return keys
}

/** Deletes whole key spaces from the state store. One purge runs at a time, and waiting requests are batched into the next purge. */
export class KeySpacePurger {
  readonly #mutex = new Mutex()
  readonly purge = batched<number>(this.#mutex, async keySpaces => {
    for (const keySpace of keySpaces) await this.changeLog.clear(keySpace)
    await purgeKeySpaces(this.changeLog.store, this.keyKinds, keySpaces)
  })

  constructor(
    private readonly changeLog: { readonly store: KeyValueStore; clear(keySpace: number): Promise<void> },
    private readonly keyKinds: readonly number[]
  ) {}

  /** Deletes both key spaces of a context. If a crash leaves keys behind, they only waste space, because context ids are never reused. */
  async purgeContext(contextId: number): Promise<void> {
    const keySpace = initialKeySpace(contextId)
    await this.purge(keySpace)
    await this.purge(alternateKeySpace(keySpace))
  }

  /** Resolves when all purges requested so far have finished. */
  idle(): Promise<void> {
    return this.#mutex.idle()
  }
}
