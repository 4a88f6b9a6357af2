import { extensionPoint } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { MetaDataText } from '../scan/meta-data-scan.js'
import type { ScannedCommand, ScannedQuery } from '../scan/request-scan.js'

/**
 * Inspects client messages before they are stored or routed, and can modify or reject them. The methods are synchronous and block the event
 * loop while they run. If a method throws or returns a promise, the message fails with AXONIQ-6100.
 */
export interface Interceptor {
  /** Identifies the interceptor in errors and logs. */
  readonly name: string
  /** Called on the context's leader for each event that is appended or scheduled. The append can still fail afterwards. */
  event?(message: InterceptedMessage<InterceptedEventHead>): void
  snapshot?(message: InterceptedMessage<InterceptedEventHead>): void
  /** Called for each command, on the node that the sender is connected to. */
  command?(message: InterceptedMessage<ScannedCommand>): void
  /** Like `command`, but for queries. A subscription query triggers it when the client subscribes and on each initial-result request. */
  query?(message: InterceptedMessage<ScannedQuery>): void
}

export const Interceptor = extensionPoint<Interceptor>('wire/Interceptor@1')

/** A message, including the changes made so far. `head`, `payload` and `metaData` are decoded lazily. */
export interface InterceptedMessage<Head> {
  readonly context: string
  /** The sender's permissions. The sender's name is `rights.identity.name`. */
  readonly rights: CallRights
  /**
   * The encoded `Event`, `Command` or `QueryRequest`. In a DCB context, events and snapshots use the types from dcb.proto. Do not modify
   * the buffer, and copy any bytes that you retain.
   */
  readonly bytes: Buffer
  readonly head: Head
  readonly payload: Payload
  readonly metaData: MetaDataText
  /** Adds or replaces a metadata entry, or removes it if `value` is undefined. */
  setMetaData(key: string, value: string | number | boolean | undefined): void
  /** Replaces the given fields of the payload. */
  setPayload(changes: Partial<Payload>): void
  /** Rejects the message by throwing an error that reports `reason` to the sender. Rejecting an event fails its whole transaction. */
  refuse(reason: string): never
}

export interface InterceptedEventHead {
  readonly messageIdentifier: string
  /** Empty if the event does not belong to an aggregate. */
  readonly aggregateType: string
  readonly aggregateIdentifier: string
  readonly sequenceNumber: number
  readonly timestampMs: number
}

/** A `SerializedObject` (common.proto). All fields are empty if the message has no payload. */
export interface Payload {
  readonly type: string
  readonly revision: string
  readonly data: Buffer
}
