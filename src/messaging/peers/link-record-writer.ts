import type { OutboundStream } from '../flow/outbound-stream.js'
import { encodeRecord, type RecordKind } from './link-records.js'

const EMPTY = Buffer.alloc(0)
/**
 * Query responses are rejected when the unsent bytes reach this multiple of `unsentBytesMax`. The connection is closed at twice
 * `unsentBytesMax`, so this factor leaves headroom for command responses.
 */
const RESPONSES_FACTOR = 1.5
/** Registrations have the highest limit, because the nodes route differently until they have arrived. */
const REGISTRATIONS_FACTOR = 1.75

/** Writes records to a link, and tracks how congested the connection is. */
export class LinkRecordWriter {
  #hasBackpressure = false

  constructor(
    private readonly out: Pick<OutboundStream, 'write' | 'unsentBytes'>,
    private readonly unsentBytesMax = Number.POSITIVE_INFINITY
  ) {}

  get hasBackpressure(): boolean {
    return this.#hasBackpressure
  }

  /** Whether the link is too congested to accept the updates of subscription queries. */
  get isFull(): boolean {
    return this.#exceeds(this.unsentBytesMax)
  }

  /** Whether the link is too congested to accept query responses. */
  get isFullOfResponses(): boolean {
    return this.#exceeds(RESPONSES_FACTOR * this.unsentBytesMax)
  }

  /** Whether the link is too congested to accept even a few registrations. */
  get isFullOfRegistrations(): boolean {
    return this.#exceeds(REGISTRATIONS_FACTOR * this.unsentBytesMax)
  }

  /** Sends a record. Returns false to signal backpressure; the record is accepted either way. */
  send(kind: RecordKind, handler = 0, body: Buffer = EMPTY): boolean {
    if (!this.out.write(encodeRecord(kind, handler, body))) this.#hasBackpressure = true
    return !this.#hasBackpressure
  }

  sendText(kind: RecordKind, handler: number, text: string): void {
    this.send(kind, handler, Buffer.from(text, 'utf8'))
  }

  sendJson<T>(kind: RecordKind, handler: number, value: T): void {
    this.sendText(kind, handler, JSON.stringify(value))
  }

  /** Clears the backpressure state after the transport has drained. */
  drained(): void {
    this.#hasBackpressure = false
  }

  /** Backpressure alone is not a failure, because a busy transport can make progress without ever draining completely. */
  #exceeds(bytes: number): boolean {
    return this.#hasBackpressure && (this.out.unsentBytes ?? 0) >= bytes
  }
}
