import { StringDecoder } from 'node:string_decoder'
import type { Reservation } from '../../../src/plugin-api.js'

export const CHUNK_LENGTH = 64 * 1024
/** Estimated memory of one member or element, excluding its characters. */
const MEMBER_BYTES = 128

/** A value that is JSON already, and is produced piece by piece from a message that is charged already. */
export class RawJson {
  constructor(readonly texts: Iterable<string>) {}
}

/**
 * Yields plain data as JSON between `prefix` and `suffix`, in chunks of moderate size. A `bigint` keeps all its digits, and a `Buffer`
 * becomes the string that it holds in UTF-8. Escaping can make a message six times as long, so a large one is never converted as a whole.
 *
 * `memory` is charged for `value` until the iteration ends. Buffers do not count: they must be views of a message that is charged already.
 */
export function* jsonChunks(
  value: unknown,
  memory: Reservation,
  prefix = '',
  suffix = ''
): Generator<string> {
  const bytes = estimateDecodedBytes(value)
  memory.charge(bytes)
  try {
    let chunk = prefix
    for (const text of jsonTexts(value)) {
      chunk += text
      if (chunk.length < CHUNK_LENGTH) continue
      yield chunk
      chunk = ''
    }
    yield chunk + suffix
  } finally {
    memory.release(bytes)
  }
}

function estimateDecodedBytes(value: unknown): number {
  if (typeof value === 'string') return 2 * value.length
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value) || value instanceof RawJson)
    return 0
  let bytes = 0
  for (const [name, member] of Object.entries(value))
    bytes += MEMBER_BYTES + 2 * name.length + estimateDecodedBytes(member)
  return bytes
}

function* jsonTexts(value: unknown): Generator<string> {
  if (typeof value === 'bigint') yield String(value)
  else if (value instanceof RawJson) yield* value.texts
  else if (typeof value === 'string' || Buffer.isBuffer(value)) yield* stringTexts(value)
  else if (typeof value !== 'object' || value === null) yield JSON.stringify(value)
  else {
    const isArray = Array.isArray(value)
    let separator = ''
    yield isArray ? '[' : '{'
    for (const [name, member] of Object.entries(value)) {
      yield isArray ? separator : `${separator}${JSON.stringify(name)}:`
      yield* jsonTexts(member)
      separator = ','
    }
    yield isArray ? ']' : '}'
  }
}

function* stringTexts(value: string | Buffer): Generator<string> {
  if (value.length <= CHUNK_LENGTH) {
    yield JSON.stringify(value.toString())
    return
  }
  // If a slice ends inside a surrogate pair, both halves are escaped, which is still valid JSON (RFC 8259 §7).
  const decoder = new StringDecoder()
  yield '"'
  for (let at = 0; at < value.length; at += CHUNK_LENGTH) {
    const end = at + CHUNK_LENGTH
    const text = typeof value === 'string' ? value.slice(at, end) : decoder.write(value.subarray(at, end))
    yield JSON.stringify(text).slice(1, -1)
  }
  yield JSON.stringify(decoder.end()).slice(1)
}
