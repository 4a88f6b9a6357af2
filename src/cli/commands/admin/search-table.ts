import { LosslessNumber, parse, stringify } from 'lossless-json'
import { fixedWidthTable } from './table.js'

/** A `row` event from `/v1/search`. Numbers are `LosslessNumber`s. */
export interface SearchRow {
  readonly idValues: readonly unknown[]
  readonly sortValues?: readonly unknown[]
  /** The column values, or undefined if the row has been removed from the result. */
  readonly value?: Readonly<Record<string, unknown>>
}

/** The columns to show when rows are whole events, with their headings. */
const EVENT_HEADINGS = new Map(
  Object.entries({
    token: 'Token',
    timestamp: 'Time',
    aggregateIdentifier: 'Aggregate',
    aggregateSequenceNumber: 'Sequence',
    tags: 'Tags',
    payloadType: 'Type',
    payloadData: 'Payload'
  })
)
/** A row is a whole event, rather than a projection, if its column names contain this sequence. */
const WHOLE_EVENT = 'aggregateType,payloadType,payloadRevision,payloadData,timestamp,metaData'
const CELL_LENGTH_MAX = 200

export function parseRow(json: string): SearchRow {
  return parse(json) as SearchRow
}

export function bySortValues(
  { sortValues: left = [] }: SearchRow,
  { sortValues: right = [] }: SearchRow
): number {
  const plain = (value: unknown) => (value instanceof LosslessNumber ? Number(value.value) : String(value))
  for (let i = 0; i < left.length && i < right.length; i++) {
    const [a, b] = [plain(left[i]), plain(right[i])]
    if (a !== b) return a < b ? -1 : 1
  }
  return left.length - right.length
}

/** Formats search results incrementally, as a table or as one JSON object per line. Table columns widen as needed. */
export class SearchTable {
  #widths: number[] = []

  constructor(private readonly isJson: boolean) {}

  format(rows: readonly SearchRow[]): string {
    if (this.isJson) return rows.map(({ value }) => `${stringify(value)}\n`).join('')
    if (rows.length === 0) return ''
    const all = Object.keys(rows[0]!.value!)
    const isOfEvents = all.join().includes(WHOLE_EVENT)
    const isShown = (column: string) =>
      all.includes(column) && !(all.includes('tags') && column.startsWith('aggregate'))
    const columns = isOfEvents ? [...EVENT_HEADINGS.keys()].filter(isShown) : all
    const lines = rows.map(({ value }) => columns.map(column => cell(value![column])))
    if (this.#widths.length === 0)
      lines.unshift(isOfEvents ? columns.map(column => EVENT_HEADINGS.get(column)!) : columns)
    this.#widths = columns.map((_, i) =>
      lines.reduce((width, line) => Math.max(width, line[i]!.length + 1), this.#widths[i] ?? 0)
    )
    return fixedWidthTable(this.#widths.with(-1, 0), lines)
  }
}

function cell(value: unknown): string {
  const text = String(value ?? '').replace(/\s+/g, ' ')
  return text.length > CELL_LENGTH_MAX ? `${text.slice(0, CELL_LENGTH_MAX)}…` : text
}
