import { BoundedOutput } from '../flow/bounded-output.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { encodeRecord, type RecordKind } from './link-records.js'

const EMPTY = Buffer.alloc(0)
/**
 * Query responses are rejected when the unsent bytes reach this multiple of `unsentBytesMax`. The connection is closed at twice
 * `unsentBytesMax`, so this factor leaves headroom for command responses.
 */
const RESPONSES_FACTOR = 1.5

/** Writes records to a link, and tracks its unsent bytes. */
export class LinkRecordWriter extends BoundedOutput<Pick<OutboundStream, 'write'>> {
  /** Whether the link is too congested to accept query responses. Subscription query messages have a lower limit; see `isFull`. */
  get isFullOfResponses(): boolean {
    return this.exceeds(RESPONSES_FACTOR)
  }

  /** Sends a record. Returns false to signal backpressure; the record is accepted either way. */
  send(kind: RecordKind, handler = 0, body: Buffer = EMPTY): boolean {
    return this.write(encodeRecord(kind, handler, body))
  }

  sendText(kind: RecordKind, handler: number, text: string): void {
    this.send(kind, handler, Buffer.from(text, 'utf8'))
  }

  sendJson<T>(kind: RecordKind, handler: number, value: T): void {
    this.sendText(kind, handler, JSON.stringify(value))
  }
}
