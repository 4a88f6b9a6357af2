import type { KeyValueBatch, TransactionRecord } from '../../../storage/index.js'
import { FEATURES, type FeatureName, type SavedFeatures, savedFeatures } from '../../assemble.js'
import type { FeatureRecovery, LostEntries } from '../feature.js'

/** Asks all parts which of the transactions that the log has lost were stored by entries of theirs. */
export class RecoveringFeatures {
  readonly #recoveries = new Map<FeatureName, FeatureRecovery<unknown>>()

  private constructor(
    private readonly lost: LostEntries,
    private readonly saved: SavedFeatures
  ) {}

  static async begin(lost: LostEntries, checkpoint: SavedFeatures | undefined): Promise<RecoveringFeatures> {
    const parts = new RecoveringFeatures(lost, savedFeatures(checkpoint))
    for (const { name, recover } of FEATURES) {
      const recovery = await recover?.(lost, parts.saved[name])
      if (recovery !== undefined) parts.#recoveries.set(name, recovery)
    }
    return parts
  }

  /** False when no part needs to see the transactions. */
  get mayClaim(): boolean {
    return this.#recoveries.size > 0
  }

  claim(record: TransactionRecord): ReturnType<FeatureRecovery<unknown>['claim']> {
    for (const recovery of this.#recoveries.values()) {
      const entry = recovery.claim(record)
      if (entry !== undefined) return entry
    }
    return undefined
  }

  /** The values and changes of keys for a checkpoint that contains the claimed entries. */
  async finish(): Promise<{ saved: SavedFeatures; changes: Iterable<(batch: KeyValueBatch) => void> }> {
    const saved = { ...this.saved }
    for (const [name, recovery] of this.#recoveries) saved[name] = await recovery.finish()
    this.lost.overlay.freeze()
    return { saved, changes: this.lost.overlay.frozenChanges() }
  }
}
