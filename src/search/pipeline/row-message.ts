import { createHash } from 'node:crypto'
import {
  encodeTypedList,
  encodeTypedMap,
  ServerError,
  type TypedValue,
  wrapMessage
} from '../../wire/index.js'
import { Decimal } from '../values/numbers.js'
import { toText, type Value } from '../values/value.js'

/** Field numbers in event.proto: `QueryEventsResponse.row`, and the fields of `RowResponse`. */
const FIELDS = { row: 2, id: 1, sort: 2, values: 3 }
const KEY_LENGTH_MAX = 1024
/** Space reserved in a truncated string for the truncation notice. */
const NOTE_BYTES = 48

/** An update to one row. Empty `cells` tell the client to remove the row. */
export interface RowChange {
  readonly id: Value[]
  readonly sort: Value[]
  readonly cells: readonly (readonly [column: string, value: TypedValue])[]
}

/**
 * Encodes a row as a `QueryEventsResponse` of at most `bytesMax` bytes, truncating the longest strings if necessary. Throws AXONIQ-2002 if
 * the row still does not fit.
 */
export function encodeRow({ id, sort, cells }: RowChange, bytesMax: number): Buffer {
  const keys = [encodeTypedList(FIELDS.id, keyValues(id)), encodeTypedList(FIELDS.sort, keyValues(sort))]
  const values = new Map(cells)
  const encode = () =>
    wrapMessage(FIELDS.row, Buffer.concat([...keys, encodeTypedMap(FIELDS.values, values)]))
  const whole = encode()
  let excess = whole.length - bytesMax
  if (excess <= 0) return whole
  const texts = cells.map(([column, value]) => ({ column, text: Buffer.from(String(value)) }))
  for (const { column, text } of texts.sort((a, b) => b.text.length - a.text.length)) {
    const retained = Math.max(0, text.length - excess - NOTE_BYTES)
    values.set(column, `${text.toString('utf8', 0, retained)}… (${text.length - retained} more bytes)`)
    excess -= text.length - retained - NOTE_BYTES
    if (excess <= 0) return encode()
  }
  throw new ServerError(
    'AXONIQ-2002',
    `A row exceeds ${bytesMax} bytes. Select fewer columns, or increase myelin.search.row-size-max`
  )
}

/** Converts a value to its wire type. Dates, lists and maps become strings. */
export function typedValue(value: Value): TypedValue {
  if (value === null || typeof value === 'boolean') return value
  if (typeof value === 'number') return BigInt(value)
  if (!(value instanceof Decimal)) return toText(value)
  return value.scale === 0 && BigInt.asIntN(64, value.units) === value.units ? value.units : Number(value)
}

/** Converts keys to wire types, omitting nulls as the protocol requires. Long strings are truncated and get a hash to stay unique. */
function keyValues(values: Value[]): TypedValue[] {
  return values
    .filter(value => value !== null)
    .map(typedValue)
    .map(value =>
      typeof value === 'string' && value.length > KEY_LENGTH_MAX
        ? value.slice(0, KEY_LENGTH_MAX) + createHash('sha256').update(value).digest('hex')
        : value
    )
}
