import type { Cells } from '../expressions/event-columns.js'
import type { Value } from '../values/value.js'

/** Identifies a row: the token of an event, or the keys of a group. */
export interface RowId {
  readonly values: Value[]
  /** The same for equal `values`. */
  readonly key: string | number
}

export interface Row {
  readonly id: RowId
  readonly sort: Value[]
  readonly cells: Cells
}

/** Takes the changes of a table. */
export interface RowSink {
  /** Adds the row, or replaces the one with its id. */
  put(row: Row): void
  remove(id: RowId): void
}
