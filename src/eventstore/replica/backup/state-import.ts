import {
  CheckpointChain,
  KEY_BYTES_MAX,
  type KeyValueStore,
  type SegmentSummary
} from '../../../storage/index.js'
import { encodeCheckpoints, type GroupCheckpoint } from '../../core/checkpointer.js'
import { decodeKeyChanges, decodeKeyValues, importKeys } from '../../core/state/key-values.js'
import { BUCKET_BYTES, initialKeySpace, KeyKind } from '../../core/state/keys.js'
import { SegmentManifest } from '../../core/state/segment-manifest.js'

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

  /** Applies the `items` of a `KeyChunk` to a context. */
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

/**
 * Returns why `items` are not the encoded keys of a context, or undefined if they are. A dump must be sorted, and deletes nothing. The values
 * are not examined.
 */
export function findInvalidKeys(
  items: Buffer,
  keyKinds: readonly number[],
  isDump: boolean
): string | undefined {
  let previous: Buffer | undefined
  try {
    for (const [key] of isDump ? decodeKeyValues(items) : decodeKeyChanges(items)) {
      if (!keyKinds.includes(key[0]!) || key.length + BUCKET_BYTES - 1 > KEY_BYTES_MAX)
        return 'has a key that no context can have'
      if (isDump && previous !== undefined && previous.compare(key) >= 0)
        return 'has keys that are out of order'
      previous = key
    }
  } catch (error) {
    if (error instanceof RangeError) return 'ends in the middle of a key or value'
    throw error
  }
  return undefined
}
