import { QueryRequest, SubscriptionQuery, SubscriptionQueryRequest } from '../../wire/generated/query.js'
import { decodeMessage, encodeMessage, peekField, wrapMessage, wrappedSize } from '../../wire/index.js'
import { peekName } from '../client-text.js'

/** Field number of `QueryProviderInbound.subscription_query_request` in query.proto. */
const REQUEST_FIELD = 3
/** Field number of `SubscriptionQueryRequest.unsubscribe` in query.proto. */
const UNSUBSCRIBE_FIELD = 2
const GET_INITIAL_RESULT_FIELD = 3

/** Field numbers on the way from a `SubscriptionQueryRequest` to the name of its query. */
const NAME_PATH = { subscribe: 1, queryRequest: 3, query: 2 }

/** Returns the size of the message in which a handler receives a `SubscriptionQueryRequest`. */
export function deliveredSize(request: Buffer): number {
  return wrappedSize(REQUEST_FIELD, request.length)
}

/** Reads the query name from a subscribe request that may be invalid. Returns an empty string if there is none. */
export function peekQueryName(request: Buffer): string {
  return peekName(peekField(peekField(request, NAME_PATH.subscribe), NAME_PATH.queryRequest), NAME_PATH.query)
}

/** Wraps a subscriber's `SubscriptionQueryRequest` in the `QueryProviderInbound` that a handler receives. */
export function wrapSubscriptionRequest(request: Buffer): Buffer {
  return wrapMessage(REQUEST_FIELD, request)
}

/** Encodes the `SubscriptionQueryRequest` for the initial result, from the original `SubscriptionQuery`. */
export function encodeInitialResultRequest(subscriptionQuery: Buffer): Buffer {
  return wrapMessage(GET_INITIAL_RESULT_FIELD, subscriptionQuery)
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
