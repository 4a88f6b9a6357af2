import type { Rule } from '../world/violation.js'
import type { Target } from './search.js'
import type { Trigger } from './triggers.js'

/** A bug of the product that the simulator finds, and that is not fixed yet. */
export interface KnownFailure {
  readonly rule: Rule
  /** Off in default runs for as long as it is listed here. */
  readonly trigger: Trigger
  /** Other triggers that it needs, or that make it frequent. */
  readonly with: readonly Trigger[]
  /**
   * A seed that shows it. Any change of the product shifts traces, so the test searches on from there. Absent: no seed shows it at present,
   * although its cause was not removed, and the test does not search.
   */
  readonly seed?: number
  readonly description: string
}

export function targetOf(known: KnownFailure): Target {
  return { seed: 1, ...known, with: [known.trigger, ...known.with] }
}

/** Whoever fixes one removes it here, which switches its trigger on for all runs, and adds a mutant that undoes the fix. */
export const KNOWN_FAILURES: readonly KnownFailure[] = []
