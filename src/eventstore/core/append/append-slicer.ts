import type { Clock } from '../../../kernel/index.js'
import { type Cancellable, TimeSlicer, WorkCost } from '../pacing/time-slicer.js'

/** About 10 ms of work, so that only a transaction with thousands of events or several megabytes is interrupted. */
export const APPEND_SLICE_COST = 200_000

/** A commit continues if its client cancels. */
const NEVER_CANCELLED: Cancellable = { cancelled: false }

/** Returns a slicer for the work on one transaction, which would otherwise hold the main thread for hundreds of milliseconds. */
export function appendSlicer(clock: Clock, caller = NEVER_CANCELLED): TimeSlicer {
  return new TimeSlicer(caller, clock, undefined, APPEND_SLICE_COST)
}

/** Returns the cost of one pass over events, in the units of `WorkCost`. It assumes the worst case, in which every few bytes are a field. */
export function passCost(events: number, bytes: number): number {
  return events * WorkCost.event + Math.floor(bytes / 4)
}
