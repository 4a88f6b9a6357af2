import type { Scope, SearchOptions, Selection, Verdict } from '../../src/search/index.js'
import type { ErrorCode } from '../../src/wire/index.js'

/** What waits in an evaluator to be sent. */
export interface Backlog {
  readonly rows: number
  readonly textLength: number
}

/** `bytes` holds events with consecutive tokens, one after the other. */
export interface PackedEvents {
  readonly firstToken: number
  readonly bytes: Buffer
  readonly lengths: readonly number[]
  /** For each event: its tags, if they are not those in its bytes. */
  readonly tags?: readonly (readonly string[] | undefined)[] | undefined
}

/** What the node asks of an evaluator, one step at a time. */
export interface Steps {
  /** Forgets the search before. */
  start(options: SearchOptions): { readonly columns: readonly string[]; readonly scope: Scope }
  add(events: PackedEvents): Backlog
  /** For a persistent stream. It stops early when the events take long, so that other streams get their turn. */
  select(events: PackedEvents & { readonly selection: Selection }): Verdict[]
  /** Each message is an encoded `QueryEventsResponse`. */
  take(countMax: number): Backlog & { readonly messages: readonly Buffer[] }
}

export interface StepRequest {
  readonly step: keyof Steps
  readonly input: unknown
  readonly timeoutMs: number
}

export type StepAnswer =
  | { readonly result: unknown }
  | { readonly code: ErrorCode; readonly message: string; readonly isInterrupted?: true }
