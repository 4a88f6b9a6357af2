import type { Selection, SelectionResult } from '../../../src/eventstore/index.js'
import type { ErrorCode } from '../../../src/wire/index.js'
import type { Search, SearchOptions } from './language/index.js'
import type { ProcessUsage } from './process-usage.js'

/** The amount of output that is buffered in an evaluator. */
export interface EvaluatorBacklog {
  readonly rows: number
  readonly textLength: number
}

/** A batch of events with consecutive tokens, concatenated in `bytes`. */
export interface PackedEvents {
  readonly firstToken: number
  readonly bytes: Buffer
  readonly lengths: readonly number[]
  /** For each event, the tags that override its encoded tags, if any. */
  readonly tags?: readonly (readonly string[] | undefined)[] | undefined
}

/** Estimates the memory that a batch takes on its way to an evaluator: the events, their concatenation, and the IPC message. */
export function transitBytes({ bytes, tags = [] }: PackedEvents): number {
  let tagsLength = 0
  for (const ofEvent of tags) for (const tag of ofEvent ?? []) tagsLength += tag.length
  return 3 * (bytes.length + tagsLength)
}

/** The operations that the node can request from an evaluator, one at a time. */
export interface EvaluatorApi {
  /** Starts a new search, discarding the previous one. */
  start(options: SearchOptions): Pick<Search, 'columns' | 'scope' | 'retainsContent'>
  add(events: PackedEvents): EvaluatorBacklog
  /**
   * Evaluates a persistent stream's selection. If evaluation is slow, it stops early and returns results for a prefix of the batch, so that
   * other streams can run.
   */
  select(events: PackedEvents & { readonly selection: Selection }): SelectionResult[]
  /** Removes and returns buffered rows, each encoded as a `QueryEventsResponse`. */
  take(countMax: number): EvaluatorBacklog & { readonly messages: readonly Buffer[] }
}

export interface EvaluatorRequest {
  readonly step: keyof EvaluatorApi
  readonly input: unknown
  /** The wall time after which the evaluator interrupts the step by itself. */
  readonly timeoutMs: number
}

/** How a step ended. After `timeout`, a library may be in an inconsistent state, so the process must not run further steps. */
export type StepOutcome =
  | { readonly kind: 'result'; readonly result: unknown }
  | { readonly kind: 'error'; readonly code: ErrorCode; readonly text: string }
  | { readonly kind: 'timeout' }

/** An evaluator sends one message when it has started, and one after each step. */
export type EvaluatorMessage = (StepOutcome | { readonly kind: 'started' }) & { readonly usage: ProcessUsage }
