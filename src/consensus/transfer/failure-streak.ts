import { isBusyFailure, type TransferResult } from './transfer-manager.js'

/** Consecutive failed state transfers to one peer. */
export interface FailureStreak {
  readonly count: number
  /** The error message of the most recent failure. */
  readonly message: string
  /** The fewest bytes sent by any of the failed attempts. */
  readonly bytes: number
}

/** An interrupted attempt ends the streak if it sent this many bytes. That is real progress, because the next attempt resumes there. */
const PROGRESS_BYTES = 256 * 1024 * 1024
/** Tolerance for comparing where attempts failed. Their byte counts vary with the number of chunks in flight. */
const IN_FLIGHT_BYTES = 64 * 1024 * 1024

/** Updates the streak after an attempt that sent `bytes`. Returns undefined if the streak is over. "Busy" rejections do not count. */
export function updateStreak(
  streak: FailureStreak | undefined,
  result: TransferResult,
  bytes: number
): FailureStreak | undefined {
  if (result.ok || (result.reason === 'broken' && bytes >= PROGRESS_BYTES)) return undefined
  if (isBusyFailure(result)) return streak
  return {
    count: (streak?.count ?? 0) + 1,
    message: result.message,
    bytes: Math.min(bytes, streak?.bytes ?? bytes)
  }
}

/** Returns whether the current attempt, which has sent `bytes`, is past the point at which the previous attempts failed. */
export function isPastFailurePoint(streak: FailureStreak, bytes: number): boolean {
  return bytes > streak.bytes + IN_FLIGHT_BYTES
}
