import type { KeyValueStore } from '../../../storage/index.js'
import {
  bucketForAggregate,
  bucketForContext,
  encodeSortable,
  type KeyChange,
  KeyKind,
  tokenKey
} from '../state/keys.js'
import { type ExtentIndex, encodeRun, encodeTimeIndex } from './extent-index.js'

/** Yields the writes that persist a completed extent's index. The marker comes last, since it shows that the index is complete. */
export function* extentIndexWrites(keySpace: number, complete: ExtentIndex): Iterable<KeyChange> {
  yield* runChanges(keySpace, complete)
  yield markerChange(keySpace, complete)
}

/**
 * Writes the indexes of all extents of a sealed, checkpointed segment. The extent markers are written last. If the node crashes partway
 * through, the next startup finds no markers and rebuilds the indexes.
 */
export async function writeIndexes(
  store: KeyValueStore,
  keySpace: number,
  extents: readonly ExtentIndex[]
): Promise<void> {
  for (const extent of extents) {
    // One batch per extent, because storage engines limit the size of a batch.
    const batch = store.batch()
    for (const change of runChanges(keySpace, extent)) change(batch)
    await batch.write({ sync: false })
  }
  const markers = store.batch()
  for (const extent of extents) markerChange(keySpace, extent)(markers)
  await markers.write({ sync: true })
}

function* runChanges(keySpace: number, complete: ExtentIndex): Iterable<KeyChange> {
  const extent = encodeSortable(complete.extent)
  const highest = bucketForContext(KeyKind.highestSequence, keySpace)
  for (const [aggregateId, run] of complete.runs()) {
    yield batch => {
      const bucket = bucketForAggregate(KeyKind.aggregateRun, keySpace, aggregateId)
      batch.put(Buffer.concat([bucket, extent]), encodeRun(run))
      const last = run.firstSequence + run.positions.length - 1
      batch.put(Buffer.concat([highest, Buffer.from(aggregateId, 'utf8')]), encodeSortable(last))
    }
  }
}

function markerChange(keySpace: number, complete: ExtentIndex): KeyChange {
  const key = tokenKey(KeyKind.extentMarker, keySpace, complete.extent)
  return batch => batch.put(key, encodeTimeIndex(complete))
}
