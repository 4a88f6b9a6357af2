import { isBusy, type TransferResult } from './state-transfers.js'

/** Consecutive failed state transfers to one peer. */
export interface FailureStreak {
  readonly count: number
  /** The error message of the most recent failure. */
  readonly message: string
  /** The fewest bytes sent by any of the failed attempts. */
  readonly bytes: number
}

/** Transfers resume where they were interrupted, so an interrupted attempt that has sent this many bytes ends the streak. */
const PROGRESS_BYTES = 256 * 1024 * 1024
/** Attempts that fail at the same point can differ by this many bytes, because of the chunks in flight. */
const IN_FLIGHT_BYTES = 64 * 1024 * 1024

/** Returns the streak after an attempt that sent `bytes`, or undefined if it has ended. A "busy" rejection leaves it unchanged. */
export function updateStreak(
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

/** Returns whether the current attempt, which has sent `bytes`, is past the point at which the previous attempts failed. */
export function isPastFailurePoint(streak: FailureStreak, bytes: number): boolean {
  return bytes > streak.bytes + IN_FLIGHT_BYTES
}
