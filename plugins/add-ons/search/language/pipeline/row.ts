import type { ColumnReader } from '../expressions/event-columns.js'
import type { Value } from '../values/value.js'

/** Identifies a row by an event's token or by a group's keys. */
export interface RowId {
  readonly values: Value[]
  /** A key for use in a `Map`. Ids with equal `values` have equal keys. */
  readonly key: string | number
}

export interface Row {
  readonly id: RowId
  readonly sort: Value[]
  readonly cells: ColumnReader
}

/** Receives the changes to a result table. */
export interface RowSink {
  /** Inserts the row, or replaces the row with the same id. */
  put(row: Row): void
  remove(id: RowId): void
}
