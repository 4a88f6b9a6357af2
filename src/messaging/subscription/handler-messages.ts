import { QueryRequest, SubscriptionQuery, SubscriptionQueryRequest } from '../../wire/generated/query.js'
import { decodeMessage, encodeMessage, wrapMessage } from '../../wire/index.js'

/** Field number of `QueryProviderInbound.subscription_query_request` in query.proto. */
const REQUEST_FIELD = 3
/** Field number of `SubscriptionQueryRequest.unsubscribe` in query.proto. */
const UNSUBSCRIBE_FIELD = 2

/** Wraps a subscriber's `SubscriptionQueryRequest` in the `QueryProviderInbound` that a handler receives. */
export function wrapSubscriptionRequest(request: Buffer): Buffer {
  return wrapMessage(REQUEST_FIELD, request)
}

/** Encodes the unsubscribe message for a handler, from the original `SubscriptionQuery`. */
export function encodeUnsubscribe(subscriptionQuery: Buffer): Buffer {
  return wrapSubscriptionRequest(wrapMessage(UNSUBSCRIBE_FIELD, subscriptionQuery))
}

/** Encodes the unsubscribe message for a subscription query when only its id is known. */
export function encodeUnsubscribeById(subscriptionIdentifier: string): Buffer {
  const value = {
    subscriptionIdentifier,
    numberOfPermits: 0,
    queryRequest: undefined,
    updateResponseType: undefined
  }
  return wrapSubscriptionRequest(
    encodeMessage(SubscriptionQueryRequest, { request: { $case: 'unsubscribe', value } })
  )
}

/** Extracts the encoded `QueryRequest` from a `SubscriptionQuery`. Returns an empty buffer if there is none. */
export function extractQueryRequest(subscriptionQuery: Buffer): Buffer {
  const { queryRequest } = decodeMessage(SubscriptionQuery, subscriptionQuery)
  return queryRequest === undefined ? Buffer.alloc(0) : encodeMessage(QueryRequest, queryRequest)
}
