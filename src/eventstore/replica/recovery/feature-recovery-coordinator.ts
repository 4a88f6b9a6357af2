import assert from 'node:assert'
import type { TransactionRecord } from '../../../storage/index.js'
import { ANY_EPOCH } from '../../core/entry.js'
import type { Feature, FeatureRecovery, RecoveryInput, RestoredEntry } from '../../core/feature.js'
import type { FeatureSet } from '../../core/feature-set.js'
import type { KeyChange } from '../../core/state/keys.js'
import type { FeatureCheckpoints } from '../../core/state-schema.js'

/** Coordinates the features during recovery. Each feature can claim a lost transaction that was stored by one of its own log entries. */
export class FeatureRecoveryCoordinator {
  readonly #recoveries = new Map<string, FeatureRecovery<unknown>>()

  private constructor(
    private readonly features: readonly Feature[],
    private readonly lost: RecoveryInput,
    private readonly saved: FeatureCheckpoints
  ) {}

  static async begin(
    features: FeatureSet,
    lost: RecoveryInput,
    checkpoint: FeatureCheckpoints | undefined
  ): Promise<FeatureRecoveryCoordinator> {
    const recovering = new FeatureRecoveryCoordinator(features.all, lost, features.savedFeatures(checkpoint))
    for (const { name, recover } of features.all) {
      const recovery = await recover?.(lost, recovering.saved[name])
      if (recovery !== undefined) recovering.#recoveries.set(name, recovery)
    }
    return recovering
  }

  /** Whether any feature needs to inspect the lost transactions. */
  get mayClaim(): boolean {
    return this.#recoveries.size > 0
  }

  /** The epoch for restored entries. Earlier releases can read them unless the context has had plugins. */
  get epoch(): number {
    return [...this.#recoveries.values()].some(({ bypassesFence }) => bypassesFence) ? ANY_EPOCH : 0
  }

  claim(record: TransactionRecord): RestoredEntry | undefined {
    for (const recovery of this.#recoveries.values()) {
      const entry = recovery.claim(record)
      if (entry !== undefined) return entry
    }
    return undefined
  }

  /** Reconstructs the log entry that stored a transaction. If no feature claims the transaction, the result is a plain append entry. */
  restore(record: TransactionRecord): RestoredEntry {
    const entry =
      this.claim(record) ??
      this.features.find(feature => feature.restoreTransaction)?.restoreTransaction?.(record)
    assert(entry !== undefined, 'at least one feature must implement restoreTransaction')
    return entry
  }

  /**
   * Returns the saved values and key changes for a checkpoint that includes the claimed entries. If the context's state was lost,
   * `lostBefore` is the first token in the event files. Otherwise it is 0.
   */
  async finish(lostBefore: number): Promise<{ saved: FeatureCheckpoints; changes: Iterable<KeyChange> }> {
    const saved = { ...this.saved }
    for (const [name, recovery] of this.#recoveries) saved[name] = await recovery.finish()
    for (const { name, recoverDeleted } of this.features)
      if (lostBefore > 0 && recoverDeleted) saved[name] = recoverDeleted(lostBefore)
    this.lost.overlay.freeze()
    return { saved, changes: this.lost.overlay.frozenChanges() }
  }
}
