import type { KeyValueBatch, KeyValueStore } from '../../../storage/index.js'
import { contextBucket, encodeOrdered, KeyKind, prefixEnd } from '../state/keys.js'

/** Changes that remove the index markers from this segment on. Opening the context then builds these indexes again from the files. */
export async function forgetPartsFrom(
  store: KeyValueStore,
  keySpace: number,
  segment: number
): Promise<((batch: KeyValueBatch) => void)[]> {
  const bucket = contextBucket(KeyKind.partMarker, keySpace)
  const changes: ((batch: KeyValueBatch) => void)[] = []
  const range = { gte: Buffer.concat([bucket, encodeOrdered(segment)]), lt: prefixEnd(bucket) }
  for await (const [key] of store.iterate(range)) changes.push(batch => batch.delete(key))
  return changes
}
