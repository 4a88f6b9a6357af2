import { aggregateIdOf, relativeKey, trailingNumberOf } from '../../core/state/key-values.js'
import type { StateCut } from '../../core/state-cut.js'
import { SnapshotKeyKind } from './snapshot-state.js'

/** Bounds the memory for the aggregates that one pass over the events looks up. */
const BATCH_BYTES_MAX = 32 * 1024 * 1024
/** Estimated memory of an aggregate in a batch, apart from its id. */
const AGGREGATE_BYTES = 100

/** Carries the snapshots that cover no event after the cut, and returns their number. */
export async function cutSnapshots(cut: StateCut): Promise<number> {
  const limits = sequenceLimits(cut)
  let aggregate: { id: string; highest: number } | undefined
  let count = 0
  for await (const [key, value] of cut.items(SnapshotKeyKind.snapshot)) {
    const id = aggregateIdOf(key)
    // The sequence number of a DCB event is its token, and all classic events precede the first such event.
    if (aggregate?.id !== id)
      aggregate = { id, highest: cut.hasDcbEvents ? cut.nextToken - 1 : (await limits.next()).value }
    if (trailingNumberOf(key) > aggregate.highest) continue
    await cut.put(key, value)
    await cut.put(relativeKey(SnapshotKeyKind.presence, Buffer.from(id)), Buffer.alloc(0))
    count++
  }
  return count
}

/** Yields the last sequence number of each aggregate that has snapshots, in the order of their keys. */
async function* sequenceLimits(cut: StateCut): AsyncGenerator<number> {
  const ids: string[] = []
  let bytes = 0
  for await (const [key] of cut.items(SnapshotKeyKind.snapshot)) {
    const id = aggregateIdOf(key)
    if (id === ids.at(-1)) continue
    if (bytes >= BATCH_BYTES_MAX) {
      yield* await cut.highestSequences(ids.splice(0))
      bytes = 0
    }
    ids.push(id)
    bytes += AGGREGATE_BYTES + key.length
  }
  yield* await cut.highestSequences(ids)
}
