import { AwaitedHandlers } from '../clients/awaited-handlers.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type { HandlerListener, HandlerRegistration } from '../clients/handler-registration.js'
import { RoundRobin } from '../routing/round-robin.js'
import { SubscriptionQuery } from '../subscription/subscription-query.js'
import { Subscriptions } from '../subscription/subscriptions.js'
import { ActiveQueries } from './active-queries.js'
import type { ActiveQuery } from './active-query.js'
import { MetricsSelector } from './handler-selector.js'
import type { QueryHandler, QueryHandlerListener } from './query-handler.js'
import type { QueryHandlerStream } from './query-handler-stream.js'
import { QueryHandlers } from './query-handlers.js'
import type { SharedQueryState } from './shared-query-state.js'

/** Offers the handlers that are connected to this node to another node, and so is notified of their changes. */
export type QueryOffer = Pick<
  QueryHandlerListener<QueryHandlerStream>,
  'subscribed' | 'unsubscribed' | 'closed'
>

/** The query handlers, queries and subscription queries of one context. */
export class QueryContext implements QueryHandlerListener {
  /** Of clients that are connected here. */
  readonly streams = new Set<QueryHandlerStream>()
  readonly offers = new Set<QueryOffer>()
  readonly handlers: QueryHandlers
  readonly active: ActiveQueries
  readonly subscriptions: Subscriptions
  /** Queries, and subscription queries that wait for their initial result. */
  readonly awaited: AwaitedHandlers<ActiveQuery | SubscriptionQuery>

  constructor(
    name: string,
    shared: SharedQueryState,
    clients: ClientRegistry,
    private readonly listener: HandlerListener
  ) {
    const { selector, selectorRequestsMin } = shared.options
    const createSelector = () =>
      selector === 'metrics' ? new MetricsSelector(selectorRequestsMin) : new RoundRobin()
    this.handlers = new QueryHandlers(name, clients, createSelector)
    this.awaited = new AwaitedHandlers(shared.clock, (query, isLate) => {
      if (query instanceof SubscriptionQuery) this.subscriptions.retry(query, isLate)
      else this.active.retry(query, isLate)
    })
    this.active = new ActiveQueries(name, this.handlers, shared, this.awaited)
    this.subscriptions = new Subscriptions(name, this.handlers, shared, this.awaited)
  }

  /** The listener for streams of this node. It notifies this context and the offers. */
  streamListener(): QueryHandlerListener<QueryHandlerStream> {
    return {
      subscribed: (stream, query, resultName) => {
        this.subscribed(stream, query, resultName)
        for (const offer of this.offers) offer.subscribed(stream, query, resultName)
      },
      unsubscribed: (stream, query) => {
        // Offers first, or other nodes would choose this handler again for the queries that it returns.
        for (const offer of this.offers) offer.unsubscribed(stream, query)
        this.unsubscribed(stream, query)
      },
      responded: (stream, response) => this.responded(stream, response),
      completed: (stream, requestId) => this.completed(stream, requestId),
      subscriptionResponded: (stream, response) => this.subscriptionResponded(stream, response),
      closed: (stream, reason) => {
        this.streams.delete(stream)
        this.closed(stream, reason)
        for (const offer of this.offers) offer.closed(stream, reason)
      }
    }
  }

  /** A new handler gets the active subscription queries at once. */
  subscribed(handler: QueryHandler, query: string, resultName: string): void {
    if (!this.handlers.add(query, resultName, handler)) return
    this.listener.handlerAdded(registrationOf(handler, query))
    this.subscriptions.replay(handler, query)
    this.awaited.arrived(query)
  }

  unsubscribed(handler: QueryHandler, query: string): void {
    const wasLast = this.handlers.remove(query, handler)
    this.listener.handlerRemoved(registrationOf(handler, query))
    if (wasLast && handler.isMoving) this.awaited.expect(query)
    // The queue of a client that is leaving is paused. Its waiting queries need another handler now, not only when its stream closes.
    if (handler.queue.isPaused) for (const task of [...handler.tasks]) if (task.isWaiting) task.returned()
  }

  responded(handler: QueryHandler, response: Buffer): void {
    this.active.respond(handler, response)
  }

  completed(handler: QueryHandler, requestId: string): void {
    this.active.complete(handler, requestId)
  }

  subscriptionResponded(handler: QueryHandler, response: Buffer): void {
    this.subscriptions.respond(handler, response)
  }

  closed(handler: QueryHandler, reason: string): void {
    this.subscriptions.providerClosed(handler, reason)
  }

  *registrations(): Iterable<HandlerRegistration> {
    for (const { query, stream } of this.handlers.registrations()) yield registrationOf(stream, query)
  }

  /** Ends all streams. Removes all registrations first, so that no stream that is about to end gets a query. */
  close(reason: string, error: unknown): void {
    this.subscriptions.terminateAll(error)
    this.active.terminateAll(error)
    const streams = [...this.streams]
    for (const stream of streams) stream.unsubscribeAll()
    for (const stream of streams) stream.terminate(reason)
  }
}

function registrationOf(handler: QueryHandler, query: string): HandlerRegistration {
  return {
    kind: 'query',
    context: handler.context,
    name: query,
    clientId: handler.clientId,
    clientStreamId: handler.streamId,
    componentName: handler.componentName,
    loadFactor: 0
  }
}
