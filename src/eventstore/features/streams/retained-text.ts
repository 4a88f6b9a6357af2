import { FieldReader, readPayloadType } from '../../../wire/index.js'
import { IDENTIFIER_TAG } from './event-partitioner.js'
import type { EventLabel } from './stream-summary.js'

/** The most bytes of one error text, and of all full-length texts of a stream. */
const TEXT_BYTES_MAX = 1000
const STREAM_BYTES_MAX = 8000
/** The size to which texts are cut once the stream's allowance is used up. A segment in error must always have a text. */
const SHORT_TEXT_BYTES = 32
export const PARKED_ERROR_BYTES_MAX = 300
const LABEL_TEXT_BYTES_MAX = 100

/** These replace an error text, which may quote an event, once that content is gone. They fit into `SHORT_TEXT_BYTES`. */
export const ERASED_TEXT = '(text removed by an erasure)'
export const DELETED_TEXT = 'Retention has deleted the event'

/** Returns a client's text in the form that is retained: truncated, and without control characters, which take six bytes in JSON. */
export function retainedText(text: string, bytesMax = TEXT_BYTES_MAX): string {
  const bytes = Buffer.from(text.slice(0, bytesMax).replace(/[^\P{Cc}\n\t]/gu, ' '))
  let end = Math.min(bytesMax, bytes.length)
  while (end < bytes.length && (bytes[end]! & 0xc0) === 0x80) end--
  // Decoding makes a copy. A slice would keep the whole string in memory.
  return bytes.toString('utf8', 0, end)
}

export function retainedLabel({ token, type, id }: EventLabel): EventLabel {
  return { token, type: retainedText(type, LABEL_TEXT_BYTES_MAX), id: retainedText(id, LABEL_TEXT_BYTES_MAX) }
}

/** Returns the label of an encoded `Event` of event.proto. */
export function labelOf(event: Buffer, token: number): EventLabel {
  const text = (bytes: Buffer) => bytes.toString('utf8', 0, LABEL_TEXT_BYTES_MAX)
  const reader = new FieldReader(event)
  return {
    token,
    type: text(readPayloadType(event)),
    id: reader.find(IDENTIFIER_TAG) ? text(reader.view()) : ''
  }
}

/**
 * Limits the error texts of one generation of a stream. Every replica keeps them in memory and loads them at startup, so only the first few
 * are stored in full.
 */
export class ErrorAllowance {
  readonly #bytesBySegment = new Map<number, number>()
  #usedBytes = 0

  constructor(
    readonly generation: number,
    stored: Readonly<Record<number, string>>
  ) {
    for (const [segment, text] of Object.entries(stored)) this.#account(Number(segment), text)
  }

  /** Replaces a segment's error, and returns the text to store. An empty text clears the error. */
  replace(segment: number, error: string): string {
    this.#usedBytes -= this.#bytesBySegment.get(segment) ?? 0
    const bytesLeft = Math.max(SHORT_TEXT_BYTES, STREAM_BYTES_MAX - this.#usedBytes)
    const text = error === '' ? '' : retainedText(error, Math.min(TEXT_BYTES_MAX, bytesLeft))
    this.#account(segment, text)
    return text
  }

  #account(segment: number, text: string): void {
    const bytes = Buffer.byteLength(text)
    this.#bytesBySegment.set(segment, bytes)
    this.#usedBytes += bytes
  }
}
