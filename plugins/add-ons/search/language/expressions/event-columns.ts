import type { EventContent, TypedValue } from '../../../../../src/wire/index.js'
import { parseNumber, toNumeric } from '../values/numbers.js'
import type { Value } from '../values/value.js'

/** Returns a row's value for a column name. */
export type ColumnReader = (column: string) => Value

const DATE_MS_MAX = 8.64e15

const READERS: Readonly<Record<string, (content: EventContent, token: number) => Value>> = {
  token: (_, token) => token,
  eventIdentifier: ({ event }) => event.messageIdentifier,
  aggregateIdentifier: ({ event }) => event.aggregateIdentifier,
  aggregateSequenceNumber: ({ event }) => event.aggregateSequenceNumber,
  aggregateType: ({ event }) => event.aggregateType,
  payloadType: ({ event }) => event.payload?.type ?? '',
  payloadRevision: ({ event }) => event.payload?.revision ?? '',
  payloadData: ({ event }) => event.payload?.data.toString() ?? '',
  timestamp: ({ event: { timestamp } }) =>
    Math.abs(timestamp) > DATE_MS_MAX ? timestamp : new Date(timestamp),
  metaData: content => new Map([...content.metaData()].map(([key, value]) => [key, fromTyped(value)])),
  tags: ({ tags }) => [...tags],
  transformable: ({ isDcbEvent }) => (isDcbEvent === undefined ? null : !isDcbEvent)
}

/** The columns of an event, in display order. */
export const EVENT_COLUMNS: readonly string[] = Object.keys(READERS)

/** Presents an event as a row. Each column is computed on access. */
export function eventColumnReader(content: EventContent, token: number): ColumnReader {
  return column => READERS[column]!(content, token)
}

function fromTyped(value: TypedValue): Value {
  if (typeof value === 'bigint') return toNumeric(value)
  if (typeof value !== 'number') return value
  return parseNumber(Number.isInteger(value) ? value.toFixed(1) : String(value)) ?? String(value)
}
