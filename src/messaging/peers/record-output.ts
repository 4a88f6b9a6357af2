import { BoundedOutput } from '../flow/bounded-output.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { encodeRecord, type RecordKind } from './link-records.js'

const NOTHING = Buffer.alloc(0)
/** Limit for responses, as a multiple of that for updates. At a factor of 2 the connection ends; the rest is for answers to commands. */
const RESPONSES_FACTOR = 1.5

/** Sends records to the other node of a connection. */
export class RecordOutput {
  readonly #output: BoundedOutput

  constructor(out: OutboundStream, unsentBytesMax: number) {
    this.#output = new BoundedOutput(out, unsentBytesMax)
  }

  /** Too many bytes are unsent for further updates of subscription queries. */
  get isFull(): boolean {
    return this.#output.isFull
  }

  /** Too many bytes are unsent for further responses to queries. This limit is higher than that for updates. */
  get isFullOfResponses(): boolean {
    return this.#output.exceeds(RESPONSES_FACTOR)
  }

  /** False: the transport is behind, but it has accepted the record. */
  send(kind: RecordKind, handler = 0, body: Buffer = NOTHING): boolean {
    return this.#output.write(encodeRecord(kind, handler, body))
  }

  sendText(kind: RecordKind, handler: number, text: string): void {
    this.send(kind, handler, Buffer.from(text, 'utf8'))
  }

  sendJson<T>(kind: RecordKind, handler: number, value: T): void {
    this.sendText(kind, handler, JSON.stringify(value))
  }

  caughtUp(): void {
    this.#output.caughtUp()
  }
}
