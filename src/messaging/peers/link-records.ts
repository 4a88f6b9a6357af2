import { isErrorCode } from '../../wire/index.js'
import type { Failure } from '../handlers/error-response.js'
import type { MessageKind } from '../handlers/handler.js'

/** The records that two nodes exchange about handlers. The numbers are sent to other nodes, so a number must never change its meaning. */
export const RECORD_KINDS = {
  // Kinds below 32 are sent by the node that has the handlers.
  /** Describes a stream: sent before all other records about it, and when its tags change. JSON, `HandlerText`. */
  handler: 1,
  /** JSON, `RegistrationRequest`. */
  added: 2,
  /** JSON, `RemovalText`. */
  removed: 3,
  /** The stream has closed. All that was sent to it is answered or returned. The reason as text. */
  gone: 4,
  /** All handlers that exist at this moment have been reported. */
  ready: 5,
  /** Permits to send more messages. JSON, `PermitsText`. */
  permits: 6,
  /** A `CommandResponse`. */
  commandAnswered: 7,
  /** A `Command` that its handler did not get. */
  commandReturned: 8,
  /** The node answers with an error in place of the handler. JSON, `FailureText`. */
  commandFailed: 9,
  /** A `QueryResponse`. */
  queryAnswered: 10,
  /** The handler has finished a query. Its id as text. */
  queryCompleted: 11,
  /** The handler did not get a query, and will not get it. Its id as text. */
  queryReturned: 12,
  /** The node answers with an error in place of the handler. JSON, `FailureText`. */
  queryFailed: 13,
  /** A `SubscriptionQueryResponse`. */
  subscriptionAnswered: 14,
  /** A subscription query gets nothing more. JSON, `FailureText`. */
  subscriptionEnded: 15,
  /** This node is about to stop. It has reported all its handlers as removed, and offers no new ones. */
  withdrawn: 16,
  // Kinds from 32 on are sent by the node that uses the handlers.
  /** A `Command`. */
  command: 32,
  /** A `QueryProviderInbound`. */
  query: 33,
  /** The answer to a command is no longer awaited. Its id as text. */
  commandDropped: 34,
  /** Confirms `withdrawn`: no more messages will be sent. */
  leftAlone: 35
} as const

export type RecordKind = (typeof RECORD_KINDS)[keyof typeof RECORD_KINDS]

export interface HandlerText {
  readonly kind: MessageKind
  readonly clientId: string
  readonly streamId: string
  readonly componentName: string
  readonly tags: Readonly<Record<string, string>>
}

export interface RemovalText {
  readonly name: string
  /** The client was asked to reconnect: it will register again, perhaps on another node. */
  readonly isMoving: boolean
}

export interface PermitsText {
  readonly commands?: number
  readonly queries?: number
}

export interface FailureText {
  /** Of the command, query or subscription query. */
  readonly id: string
  readonly code: string
  readonly message: string
  /** Of a query: it ends for all its handlers. */
  readonly isRefused?: boolean
}

export interface LinkRecord {
  readonly kind: number
  /** Number of the handler stream on this connection; 0 if the record is not about one. */
  readonly handler: number
  readonly body: Buffer
}

const HEAD_BYTES = 5

export function encodeRecord(kind: RecordKind, handler: number, body: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + body.length)
  bytes[0] = kind
  bytes.writeUInt32LE(handler, 1)
  body.copy(bytes, HEAD_BYTES)
  return bytes
}

/** Throws RangeError if the record is too short. */
export function decodeRecord(bytes: Buffer): LinkRecord {
  return { kind: bytes.readUInt8(0), handler: bytes.readUInt32LE(1), body: bytes.subarray(HEAD_BYTES) }
}

/** Parses the JSON of a record. Its type is not checked, because another node of the cluster has written it. */
export function textOf<T>({ body }: LinkRecord): T {
  return JSON.parse(body.toString('utf8')) as T
}

/** Parses the body of a failure record. An error code that this release does not know becomes AXONIQ-0001. */
export function parseFailure(record: LinkRecord): FailureText & Failure {
  const failure = textOf<FailureText>(record)
  return { ...failure, code: isErrorCode(failure.code) ? failure.code : 'AXONIQ-0001' }
}
