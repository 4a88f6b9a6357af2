import { createHash } from 'node:crypto'
import {
  encodeTypedList,
  encodeTypedMap,
  ServerError,
  type TypedValue,
  wrapMessage
} from '../../../../../src/wire/index.js'
import { Decimal } from '../values/numbers.js'
import { toText, type Value } from '../values/value.js'

/** Field numbers in event.proto: `QueryEventsResponse.row`, and the fields of `RowResponse`. */
const FIELDS = { row: 2, id: 1, sort: 2, values: 3 }
const KEY_LENGTH_MAX = 1024
/** Space reserved in a truncated string for the truncation notice. */
const NOTE_BYTES = 32
/** A string is nested in three length prefixes, and each can be four bytes longer than that of an empty string. */
const PREFIX_GROWTH_BYTES = 12
/** How much longer an escape such as `\u0001` is than its character. */
const ESCAPE_BYTES = 5
const HASH_SLICE_LENGTH = 64 * 1024

/** An update to one row. Empty `cells` tell the client to remove the row. */
export interface RowChange {
  readonly id: Value[]
  readonly sort: Value[]
  readonly cells: readonly (readonly [column: string, value: TypedValue])[]
}

/**
 * Encodes a row as a `QueryEventsResponse` of at most `bytesMax` bytes, truncating the longest strings if necessary. Throws AXONIQ-2002 if
 * the row still does not fit. Strings are measured and truncated before they are encoded, because buffers are outside the heap limit.
 * A control character counts with the size of its JSON escape, which bounds the work of rendering the row for an HTTP client.
 */
export function encodeRow({ id, sort, cells }: RowChange, bytesMax: number): Buffer {
  const [ids, sortValues] = [keyValues(id), keyValues(sort)]
  const sizeOf = (value: TypedValue) =>
    typeof value === 'string' ? Buffer.byteLength(value) + escapeBytes(value.slice(0, bytesMax)) : 0
  const keyBytes = sum([...ids, ...sortValues].map(sizeOf))
  if (keyBytes > bytesMax) throw rowTooLarge(bytesMax)
  const keys = [encodeTypedList(FIELDS.id, ids), encodeTypedList(FIELDS.sort, sortValues)]
  const encode = (textOf: (text: string, bytes: number) => string) => {
    const values = cells.map(
      ([column, value], i) => [column, typeof value === 'string' ? textOf(value, sizes[i]!) : value] as const
    )
    return wrapMessage(FIELDS.row, Buffer.concat([...keys, encodeTypedMap(FIELDS.values, values)]))
  }
  const sizes = cells.map(([, value]) => sizeOf(value))
  if (keyBytes + sum(sizes) <= bytesMax) {
    const whole = encode(text => text)
    if (whole.length <= bytesMax) return whole
  }
  const keyEscapeBytes = sum([...ids, ...sortValues].map(value => escapeBytes(String(value))))
  const overhead = encode(() => '').length + keyEscapeBytes + PREFIX_GROWTH_BYTES * (cells.length + 1)
  const textBytesMax = equalShare(sizes, bytesMax - overhead)
  if (textBytesMax < NOTE_BYTES) throw rowTooLarge(bytesMax)
  return encode((text, bytes) => (bytes > textBytesMax ? truncate(text, textBytesMax) : text))
}

/** Returns the highest cap at which the capped sizes add up to no more than `total`. */
function equalShare(sizes: readonly number[], total: number): number {
  let remaining = total
  for (const [i, size] of [...sizes].sort((a, b) => a - b).entries()) {
    const share = Math.floor(remaining / (sizes.length - i))
    if (size > share) return share
    remaining -= size
  }
  return total
}

/** Truncates a string at a character boundary, so that it has at most `bytesMax` bytes with the notice. */
function truncate(text: string, bytesMax: number): string {
  const head = Buffer.allocUnsafe(bytesMax - NOTE_BYTES)
  const written = head.write(text.slice(0, head.length))
  let retained = 0
  for (let size = 0; retained < written; retained++) {
    size += isEscaped(head[retained]!) ? 1 + ESCAPE_BYTES : 1
    if (size > head.length) break
  }
  while (retained < written && isContinuationByte(head[retained]!)) retained--
  return `${head.toString('utf8', 0, retained)}… (${Buffer.byteLength(text) - retained} more bytes)`
}

function escapeBytes(text: string): number {
  let bytes = 0
  for (let i = 0; i < text.length; i++) if (isEscaped(text.charCodeAt(i))) bytes += ESCAPE_BYTES
  return bytes
}

function rowTooLarge(bytesMax: number): ServerError {
  return new ServerError(
    'AXONIQ-2002',
    `A row exceeds ${bytesMax} bytes. Select fewer columns, or increase myelin.search.row-size-max`
  )
}

/** Converts a value to its wire type. Dates, lists and maps become strings. */
export function typedValue(value: Value): TypedValue {
  if (value === null || typeof value === 'boolean') return value
  if (typeof value === 'number') return BigInt(value)
  if (!(value instanceof Decimal)) return toText(value)
  const { units, scale, isDouble } = value
  const double = Number(value)
  if (scale > 0 || BigInt.asIntN(64, units) !== units) return double
  // A double must not lose digits, either in its value or when a client prints it.
  return isDouble && BigInt(double) === units && String(double) === String(units) ? double : units
}

/** Converts keys to wire types, omitting nulls as the protocol requires. Long strings are truncated and get a hash to stay unique. */
function keyValues(values: Value[]): TypedValue[] {
  return values
    .filter(value => value !== null)
    .map(typedValue)
    .map(value =>
      typeof value === 'string' && value.length > KEY_LENGTH_MAX
        ? value.slice(0, KEY_LENGTH_MAX) + hashOf(value)
        : value
    )
}

/** Hashes a string in slices, so that no buffer holds all of it. */
function hashOf(text: string): string {
  const hash = createHash('sha256')
  for (let start = 0; start < text.length; start += HASH_SLICE_LENGTH)
    hash.update(text.slice(start, start + HASH_SLICE_LENGTH), 'utf16le')
  return hash.digest('hex')
}

/** Whether JSON needs six characters for this code. Codes 8 to 13 are mostly whitespace, and all but 11 have short escapes. */
const isEscaped = (code: number) => code < 8 || code === 11 || (code > 13 && code < 32)
const isContinuationByte = (byte: number) => (byte & 0xc0) === 0x80
const sum = (numbers: readonly number[]) => numbers.reduce((total, number) => total + number, 0)
