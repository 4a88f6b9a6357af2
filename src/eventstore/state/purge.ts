import type { KeyValueStore } from '../../storage/index.js'
import { CONTEXT_KEY_KINDS } from '../parts/all-parts.js'
import { contextBucket, prefixEnd } from './keys.js'

const PURGE_BATCH = 1000

/** Removes every key of a key space. Keys that a crash leaves behind are removed when the context is opened again. */
export async function purgeKeySpace(store: KeyValueStore, keySpace: number): Promise<void> {
  for (const kind of CONTEXT_KEY_KINDS) {
    const gte = contextBucket(kind, keySpace)
    await purgeRange(store, gte, prefixEnd(gte))
  }
}

export async function purgeRange(store: KeyValueStore, gte: Buffer, lt: Buffer): Promise<void> {
  for (;;) {
    const batch = store.batch()
    for await (const [key] of store.iterate({ gte, lt, limit: PURGE_BATCH })) batch.delete(key)
    const { length } = batch
    if (length === 0) batch.discard()
    else await batch.write({ sync: false })
    if (length < PURGE_BATCH) return
  }
}
