import { token } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { MetaDataText } from '../scan/meta-data-scan.js'
import type { CommandHead, QueryRequestHead } from '../scan/request-scan.js'

/**
 * Sees the messages of clients before they are stored or routed, and may change or refuse them. Its methods are synchronous and hold up
 * the node while they run. If one throws or returns a promise, the message fails with AXONIQ-6100.
 */
export interface Interceptor {
  /** For errors and the log. */
  readonly name: string
  /** Each event that is appended or scheduled, on the leader of its context. The append may still fail afterwards. */
  event?(message: InterceptedMessage<InterceptedEventHead>): void
  snapshot?(message: InterceptedMessage<InterceptedEventHead>): void
  /** On the node that the sender is connected to. */
  command?(message: InterceptedMessage<CommandHead>): void
  /** Like `command`. Also gets the query of a subscription, and that of each request for its initial result. */
  query?(message: InterceptedMessage<QueryRequestHead>): void
}

export const Interceptor = token<Interceptor>('wire/Interceptor@1')

/** A message with the changes so far. `head`, `payload` and `metaData` are read from the bytes when they are first used. */
export interface InterceptedMessage<Head> {
  readonly context: string
  /** Of the sender, whose name is `rights.identity.name`. */
  readonly rights: CallRights
  /**
   * The protobuf message `Event`, `Command` or `QueryRequest`; in a DCB context, `Event` or `Snapshot` of dcb.proto. Do not write to it, and
   * copy what you keep.
   */
  readonly bytes: Buffer
  readonly head: Head
  readonly payload: Payload
  readonly metaData: MetaDataText
  /** Adds or replaces an entry; undefined removes it. */
  setMetaData(key: string, value: string | number | boolean | undefined): void
  /** Replaces the given parts of the payload. */
  setPayload(changes: Partial<Payload>): void
  /** Throws, so that the sender gets an error with this reason. A refused event fails its whole transaction. */
  refuse(reason: string): never
}

export interface InterceptedEventHead {
  readonly messageIdentifier: string
  /** Empty for an event that belongs to no aggregate. */
  readonly aggregateType: string
  readonly aggregateIdentifier: string
  readonly sequenceNumber: number
  readonly timestampMs: number
}

/** common.proto, `SerializedObject`. All parts are empty if the message has no payload. */
export interface Payload {
  readonly type: string
  readonly revision: string
  readonly data: Buffer
}
