import { FieldReader } from './field-reader.js'
import { LastFields } from './last-fields.js'

/** Tags that `CommandResponse` (command.proto) and `QueryResponse` (query.proto) have in common. */
const TAGS = { errorCode: 18, errorMessage: 26, payload: 34, requestIdentifier: 58 }
/** Tags of `SubscriptionQueryResponse` (query.proto): its identifier, and the members of its `oneof`. */
const SUBSCRIPTION_IDENTIFIER_TAG = 18
const KINDS_BY_TAG: Readonly<Record<number, SubscriptionQueryResponseKind>> = {
  26: 'initialResult',
  34: 'update',
  42: 'complete',
  50: 'completeExceptionally'
}

export interface ScannedResponse {
  readonly requestIdentifier: string
  /** Whether the response has an error code or an error message. */
  readonly isError: boolean
}

/** Reads the routing fields of a `CommandResponse` or a `QueryResponse`. */
export function scanResponse(response: Buffer): ScannedResponse {
  const reader = new FieldReader(response)
  let requestIdentifier = ''
  let hasCode = false
  let hasMessage = false
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    switch (tag) {
      case TAGS.requestIdentifier:
        requestIdentifier = reader.string()
        break
      case TAGS.errorCode:
        hasCode = reader.bytes() < reader.position
        break
      case TAGS.errorMessage:
        reader.bytes()
        hasMessage = true
        break
      default:
        reader.skip(tag)
    }
  }
  return { requestIdentifier, isError: hasCode || hasMessage }
}

/** Returns whether a response is a handler's deliberate refusal: a non-transient error with details. It does not count as a fault. */
export function isRejection(response: Buffer): boolean {
  const fields = new LastFields(response)
  return fields.has(TAGS.payload) && ['AXONIQ-4005', 'AXONIQ-5003'].includes(fields.text(TAGS.errorCode))
}

export type SubscriptionQueryResponseKind = 'initialResult' | 'update' | 'complete' | 'completeExceptionally'

export interface ScannedSubscriptionResponse {
  readonly subscriptionIdentifier: string
  /** Undefined if the response is empty or of a kind that this server does not know. */
  readonly kind: SubscriptionQueryResponseKind | undefined
}

/** Reads the routing fields of a `SubscriptionQueryResponse`. */
export function scanSubscriptionQueryResponse(response: Buffer): ScannedSubscriptionResponse {
  const reader = new FieldReader(response)
  let subscriptionIdentifier = ''
  let kind: SubscriptionQueryResponseKind | undefined
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === SUBSCRIPTION_IDENTIFIER_TAG) {
      subscriptionIdentifier = reader.string()
      continue
    }
    kind = KINDS_BY_TAG[tag] ?? kind
    reader.skip(tag)
  }
  return { subscriptionIdentifier, kind }
}
