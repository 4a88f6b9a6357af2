import { isErrorCode } from '../../wire/index.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import type { MessageFailure } from '../handlers/error-response.js'
import type { MessageKind } from '../handlers/handler.js'

/** The kinds of record that are exchanged on a link. The numbers are part of the peer protocol and must never change their meaning. */
export const RECORD_KINDS = {
  // Kinds below 32 are sent by the node that hosts the handlers.
  /** Describes a handler stream. Sent before any other record about the stream, and again when its tags change. Body: `HandlerJson`. */
  handler: 1,
  /** A registration was added. Body: `RegistrationRequest` as JSON. */
  added: 2,
  /** A registration was removed. Body: `HandlerRemovalJson`. */
  removed: 3,
  /** The stream has closed. Its unfinished messages are still completed, failed or sent back. Body: the reason. */
  handlerClosed: 4,
  /** All existing handlers have been reported. */
  ready: 5,
  /** Grants permits for more messages. Body: `PermitsJson`. */
  permits: 6,
  /** Body: a `CommandResponse`. */
  commandResponse: 7,
  /** A command could not be delivered to its handler. Body: the `Command`. */
  commandReturned: 8,
  /** The node has failed a command. Body: `FailureJson`. */
  commandFailed: 9,
  /** Body: a `QueryResponse`. */
  queryResponse: 10,
  /** The handler has completed a query. Body: the query id. */
  queryCompleted: 11,
  /** A query could not be delivered to its handler. Body: the query id. */
  queryReturned: 12,
  /** The node has failed a query. Body: `FailureJson`. */
  queryFailed: 13,
  /** Body: a `SubscriptionQueryResponse`. */
  subscriptionResponse: 14,
  /** The node has ended a subscription query. Body: `FailureJson`. */
  subscriptionEnded: 15,
  /** The node is about to stop. It has already sent `removed` for every registration, and will send no more `added` records. */
  withdrawn: 16,
  /**
   * A command or query has no handler: its last one disconnected before the link opened and is expected to reconnect. Sent before `ready`.
   * Body: `ExpectedHandlerJson`.
   */
  expected: 17,
  /** The stream has ended without its client leaving in order. `handlerClosed` follows. Nodes of 0.5.0 neither send nor read this. */
  handlerLost: 18,
  // Kinds from 32 up are sent by the node that uses the handlers.
  /** Body: a `Command`. */
  command: 32,
  /** Body: a `QueryProviderInbound`. */
  query: 33,
  /** The caller is no longer waiting for the response to a command. Body: the command id. */
  commandAbandoned: 34,
  /** Acknowledges `withdrawn`: no more messages will be sent. */
  withdrawalAck: 35
} as const

export type RecordKind = (typeof RECORD_KINDS)[keyof typeof RECORD_KINDS]

/** The body of a `handler` record. */
export interface HandlerJson {
  readonly kind: MessageKind
  readonly clientId: string
  readonly streamId: string
  readonly componentName: string
  /** Absent without access control. */
  readonly caller?: string | undefined
  readonly tags: Readonly<Record<string, string>>
}

/** The body of a `removed` record. */
export interface HandlerRemovalJson {
  readonly name: string
  /** Whether the client was asked to reconnect, and so is expected to register again, possibly on another node. */
  readonly isMoving: boolean
}

/** The body of an `expected` record. */
export interface ExpectedHandlerJson {
  readonly kind: MessageKind
  readonly name: string
  readonly remainingMs: number
}

/** The body of a `permits` record: the number of additional permits for each kind of message. */
export interface PermitsJson {
  readonly commands?: number
  readonly queries?: number
}

/** The body of a `commandFailed`, `queryFailed` or `subscriptionEnded` record. */
export interface FailureJson {
  /** The id of the command, query or subscription query. */
  readonly id: string
  readonly code: string
  readonly message: string
  /** Queries only. If true, the whole query fails. Otherwise the failure applies to only one handler. */
  readonly isRefused?: boolean
}

/** One decoded message on a link; see `RECORD_KINDS`. */
export interface LinkRecord {
  readonly kind: number
  /** The number that identifies the handler stream on this link, or 0 if the record is not about a stream. */
  readonly handler: number
  readonly body: Buffer
}

const HEADER_BYTES = 5

/** Encodes a record: the kind (1 byte), the handler number (uint32, little-endian), then the body. */
export function encodeRecord(kind: RecordKind, handler: number, body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(HEADER_BYTES + body.length)
  bytes[0] = kind
  bytes.writeUInt32LE(handler, 1)
  body.copy(bytes, HEADER_BYTES)
  return bytes
}

/** Decodes a record without copying its body. Throws `RangeError` if the header is truncated. */
export function decodeRecord(bytes: Buffer): LinkRecord {
  return { kind: bytes.readUInt8(0), handler: bytes.readUInt32LE(1), body: bytes.subarray(HEADER_BYTES) }
}

/** Parses the JSON body of a record. The result is not validated, because it comes from another node of the cluster. */
export function parseJsonBody<T>({ body }: LinkRecord): T {
  return JSON.parse(body.toString('utf8')) as T
}

/** Parses the body of a failure record. Error codes unknown to this release are mapped to AXONIQ-0001. */
export function parseFailure(record: LinkRecord): FailureJson & MessageFailure {
  const failure = parseJsonBody<FailureJson>(record)
  return { ...failure, code: isErrorCode(failure.code) ? failure.code : 'AXONIQ-0001' }
}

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
