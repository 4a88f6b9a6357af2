import type { KeyValueBatch, TransactionRecord } from '../../storage/index.js'
import { PARTS, type PartName, type SavedParts, savedParts } from '../parts/all-parts.js'
import type { LostEntries, PartRecovery } from '../parts/part.js'

/** Asks all parts which of the transactions that the log has lost were stored by entries of theirs. */
export class RecoveringParts {
  readonly #recoveries = new Map<PartName, PartRecovery<unknown>>()

  private constructor(
    private readonly lost: LostEntries,
    private readonly saved: SavedParts
  ) {}

  static async begin(lost: LostEntries, checkpoint: SavedParts | undefined): Promise<RecoveringParts> {
    const parts = new RecoveringParts(lost, savedParts(checkpoint))
    for (const { name, recover } of PARTS) {
      const recovery = await recover?.(lost, parts.saved[name])
      if (recovery !== undefined) parts.#recoveries.set(name, recovery)
    }
    return parts
  }

  /** False when no part needs to see the transactions. */
  get mayClaim(): boolean {
    return this.#recoveries.size > 0
  }

  claim(record: TransactionRecord): ReturnType<PartRecovery<unknown>['claim']> {
    for (const recovery of this.#recoveries.values()) {
      const entry = recovery.claim(record)
      if (entry !== undefined) return entry
    }
    return undefined
  }

  /** The values and changes of keys for a checkpoint that contains the claimed entries. */
  async finish(): Promise<{ saved: SavedParts; changes: Iterable<(batch: KeyValueBatch) => void> }> {
    const saved = { ...this.saved }
    for (const [name, recovery] of this.#recoveries) saved[name] = await recovery.finish()
    this.lost.overlay.freeze()
    return { saved, changes: this.lost.overlay.frozenChanges() }
  }
}
