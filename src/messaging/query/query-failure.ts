import type { ScannedQuery } from '../../wire/index.js'
import { limitExceededFailure, type MessageFailure } from '../handlers/error-response.js'
import type { QueryHandler } from './query-handler.js'

/** Returns the failure for a query name that has no handler (AXONIQ-5000). Clients match its text. */
export function noHandlerFailure(query: string): MessageFailure {
  return { code: 'AXONIQ-5000', message: `No handler for query: ${query}` }
}

/** Returns the failure for a query whose responses are piling up on the link to the caller's node (AXONIQ-1900). */
export function linkCongestedFailure({ query }: ScannedQuery): MessageFailure {
  return limitExceededFailure(
    `The connection between two nodes cannot keep up with the responses to ${query}. Request fewer results at a time, or retry later.`
  )
}

/** Returns the failure for a query whose handler disconnected before completing it (AXONIQ-4001). */
export function connectionLostFailure(
  { query }: ScannedQuery,
  { clientId }: QueryHandler,
  reason: string
): MessageFailure {
  const message = `The connection to handler ${clientId} was lost (${reason}) before query ${query} completed.`
  return { code: 'AXONIQ-4001', message }
}

/** Returns the failure for a query that timed out in a handler's queue (AXONIQ-5006). */
export function queueTimeoutFailure({ query }: ScannedQuery, { clientId }: QueryHandler): MessageFailure {
  const message = `Query ${query} timed out in the queue for handler ${clientId}. Increase the query's timeout, or configure the handler to grant more permits.`
  return { code: 'AXONIQ-5006', message }
}
