import { CheckpointChain, type KeyValueStore, type SegmentSummary } from '../../../storage/index.js'
import { encodeCheckpoints, type GroupCheckpoint } from '../checkpoint/checkpointer.js'
import { SegmentManifest } from '../integrity/segment-manifest.js'
import { firstKeySpace, KeyKind } from '../state/keys.js'
import { decodeItems } from '../transfer/pieces.js'
import { absoluteKey } from '../transfer/state-walk.js'

/** Fills the empty state store of a node that does not run. */
export class StateImport {
  readonly #chain = new CheckpointChain(Buffer.of(KeyKind.checkpoint))

  constructor(private readonly store: KeyValueStore) {}

  /** Opens the store, which the caller closes. Throws if it has a state already. */
  async open(): Promise<void> {
    await this.store.open()
    if ((await this.#chain.open(this.store)) !== undefined)
      throw new Error(`The state store (${this.store.info.engine}) holds data already: use an empty one`)
  }

  /** `items`: those of a `KeyChunk`. */
  addKeys(contextId: number, items: Buffer): Promise<void> {
    return importKeys(this.store, contextId, items)
  }

  /** Records what the sealed event files of a context hold. */
  addSegments(contextId: number, sealed: readonly SegmentSummary[]): Promise<void> {
    return SegmentManifest.create(this.store, firstKeySpace(contextId), sealed)
  }

  /** Writes the first checkpoint, by group. The event files that it names must be synced. */
  finish(groups: ReadonlyMap<number, GroupCheckpoint>): Promise<void> {
    const batch = this.store.batch()
    this.#chain.append(batch, encodeCheckpoints(groups))
    return batch.write({ sync: true })
  }
}

/** Durably adds keys, encoded as in a transfer, to the state of a context that has never run. */
export function importKeys(store: KeyValueStore, contextId: number, items: Buffer): Promise<void> {
  const batch = store.batch()
  for (const [key, value] of decodeItems(items)) batch.put(absoluteKey(key, firstKeySpace(contextId)), value)
  return batch.write({ sync: true })
}
