import type { Invariant } from '../world/violation.js'
import type { Target } from './search.js'
import type { Trigger } from './triggers.js'

/** A bug that the simulator finds and that has not been fixed yet. */
export interface KnownFailure {
  readonly invariant: Invariant
  /** The trigger that exposes the bug. It is disabled in default runs for as long as the bug is listed here. */
  readonly trigger: Trigger
  /** Other triggers that the bug needs, or that make it more likely. */
  readonly with: readonly Trigger[]
  /**
   * A seed that reproduces the bug. Any code change can shift the traces, so the test falls back to other seeds. Omit it if no seed
   * currently reproduces the bug even though it is not fixed; the test then skips the search.
   */
  readonly seed?: number
  readonly description: string
}

export function targetOf(known: KnownFailure): Target {
  return { seed: 1, ...known, with: [known.trigger, ...known.with] }
}

/** When you fix one of these, remove it here, which enables its trigger in default runs, and add a mutant that reverts the fix. */
export const KNOWN_FAILURES: readonly KnownFailure[] = []
