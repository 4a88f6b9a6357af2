import type { EventLog } from '../event-log.js'
import type { Sides } from './sides.js'

/** A failover can lose only the last transactions, so the last rows show whether it has. */
const RECHECKED_ROWS = 10_000

/** One direction of a migration. */
export interface Transfer {
  /** The context. Undefined if nothing is copied. */
  readonly log?: EventLog
  /** Returns the number of events that both sides have. */
  shared(): number
  /**
   * Copies and verifies the events that the destination lacks. Returns how many the source has gained since the last call. See `RowSorter`
   * for `isThorough`.
   */
  catchUp(isThorough: boolean): Promise<number>
  /** Returns what the team has to do once the tokens are converted. */
  nextSteps(): Promise<string>
}

/** The part of a transfer that a dry run needs. */
export type Rehearsal = Pick<Transfer, 'shared' | 'catchUp'>

/**
 * Returns a transfer whose `catchUp` also throws if a side has lost events that were copied: the context through a restore, or the table
 * through a failover.
 */
export function guardAgainstReplacement(transfer: Transfer, { table, rows, identity }: Sides): Transfer {
  let previous = identity
  return {
    shared: () => transfer.shared(),
    nextSteps: () => transfer.nextSteps(),
    async catchUp(isThorough) {
      const before = transfer.shared()
      const count = await transfer.catchUp(isThorough)
      const current = await table.database.identify()
      const from = Math.max(0, before - (current === previous ? 1 : RECHECKED_ROWS))
      if (transfer.log !== undefined) await rows.checkUnchanged(transfer.log, { from, to: transfer.shared() })
      previous = current
      return count
    }
  }
}
