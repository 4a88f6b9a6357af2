import { CheckpointChain, type KeyValueStore, type SegmentSummary } from '../../../storage/index.js'
import { encodeCheckpoints, type GroupCheckpoint } from '../checkpoint/checkpointer.js'
import { SegmentManifest } from '../integrity/segment-manifest.js'
import { initialKeySpace, KeyKind } from '../state/keys.js'
import { decodeKeyValues } from '../transfer/chunks.js'
import { toAbsoluteKey } from '../transfer/key-space-scan.js'

/** Populates the empty state store of a stopped node from a backup. */
export class StateImport {
  readonly #chain = new CheckpointChain(Buffer.of(KeyKind.checkpoint))

  constructor(private readonly store: KeyValueStore) {}

  /** Opens the store, which the caller must close. Throws if the store already has a checkpoint. */
  async open(): Promise<void> {
    await this.store.open()
    if ((await this.#chain.open(this.store)) !== undefined)
      throw new Error(
        `The state store (${this.store.info.engine}) already contains data; restore into an empty store`
      )
  }

  /** Durably adds the `items` of a `KeyValueChunk` to a context. */
  addKeys(contextId: number, items: Buffer): Promise<void> {
    return importKeys(this.store, contextId, items)
  }

  /** Writes the segment manifest for a context's sealed event files. */
  addSegments(contextId: number, sealed: readonly SegmentSummary[]): Promise<void> {
    return SegmentManifest.create(this.store, initialKeySpace(contextId), sealed)
  }

  /** Writes the first checkpoint from the state of each group. The caller must first fsync the event files that those states refer to. */
  finish(groups: ReadonlyMap<number, GroupCheckpoint>): Promise<void> {
    const batch = this.store.batch()
    this.#chain.append(batch, encodeCheckpoints(groups))
    return batch.write({ sync: true })
  }
}

/** Durably adds keys, encoded with `encodeKeyValue`, to the state of a context that has never been opened. */
export function importKeys(store: KeyValueStore, contextId: number, items: Buffer): Promise<void> {
  const batch = store.batch()
  for (const [key, value] of decodeKeyValues(items))
    batch.put(toAbsoluteKey(key, initialKeySpace(contextId)), value)
  return batch.write({ sync: true })
}
