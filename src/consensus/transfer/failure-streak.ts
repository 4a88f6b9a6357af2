import { isBusy, type TransferResult } from './state-transfers.js'

/** The transfers to one peer that have failed in a row. */
export interface FailureStreak {
  readonly count: number
  /** Of the last failure. */
  readonly message: string
  /** The fewest bytes that one of these attempts has sent. */
  readonly bytes: number
}

/** The next attempt continues where a broken one has ended, so one that has sent this much is progress. */
const PROGRESS_BYTES = 256 * 1024 * 1024
/** Attempts that fail at the same point differ by the pieces that were in flight. */
const IN_FLIGHT_BYTES = 64 * 1024 * 1024

/** The streak after an attempt that has sent `bytes`. Having to wait for other transfers is no failure. */
export function streakAfter(
  streak: FailureStreak | undefined,
  result: TransferResult,
  bytes: number
): FailureStreak | undefined {
  if (result.ok || (result.reason === 'broken' && bytes >= PROGRESS_BYTES)) return undefined
  if (isBusy(result)) return streak
  return {
    count: (streak?.count ?? 0) + 1,
    message: result.message,
    bytes: Math.min(bytes, streak?.bytes ?? bytes)
  }
}

/** Whether the running attempt, which has sent `bytes`, is past the point where the others have failed. */
export function isOvercome(streak: FailureStreak, bytes: number): boolean {
  return bytes > streak.bytes + IN_FLIGHT_BYTES
}
