import type { PermitQueue } from '../flow/permit-queue.js'
import type { Handler } from '../handlers/handler.js'
import type { SubscriptionFeed } from '../subscription/subscription-feed.js'

/** A local or remote handler of queries. */
export interface QueryHandler extends Handler {
  readonly isClosed: boolean
  readonly queue: PermitQueue<QueuedInstruction>
  /** The queries that the handler has not completed yet. */
  readonly tasks: Set<AssignedQuery>
  /** Number of cancellations that were dropped because the queue was full. */
  droppedCancellations: number
  /** Sends the messages about subscription queries. They cost no permit and bypass the queue. */
  readonly feed: SubscriptionFeed
}

/** A message that is queued for a query handler. Sending it costs one permit. */
export interface QueuedInstruction {
  readonly handler: QueryHandler
  /** Called just before sending. Returns true to drop the instruction instead. */
  isObsolete(): boolean
  /** Returns the `QueryProviderInbound` to send. */
  toMessage(): Buffer
  /** Called after the message has been written to the transport. */
  sent(): void
}

/** A query that has been assigned to a handler and is not complete yet. */
export interface AssignedQuery {
  readonly registration: { readonly query: string }
  /** Whether the query has yet to be delivered to the handler. */
  readonly isWaiting: boolean
  /** Hands the query back for rerouting, because the handler went away before receiving it. */
  returned(): void
  /** Fails the task because the connection to the handler was lost. */
  handlerLost(reason: string): void
}
