import type { HardState, Index, Term } from '../../../src/consensus/core/types.js'

/** The log of a node as it would be recovered if the power failed now. */
export interface DurableLog {
  readonly hardState: HardState
  readonly firstIndex: Index
  readonly lastIndex: Index
  /** Entries up to and including this index are covered by a checkpoint on disk. */
  readonly coveredIndex: Index
  term(index: Index): Term | undefined
}

/** Whether the entry is durable, either in the log or as part of a checkpoint. */
export function holds(disk: DurableLog, index: Index, term: Term): boolean {
  return index <= disk.coveredIndex || disk.term(index) === term
}
