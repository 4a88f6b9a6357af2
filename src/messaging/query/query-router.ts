import type { OutboundStream } from '../flow/outbound-stream.js'
import { MessageRouter } from '../handlers/message-router.js'
import type { RouterDeps } from '../handlers/router-state.js'
import type { SubscriptionCall } from '../subscription/subscription-call.js'
import type { SubscriptionCounts } from '../subscription/subscription-stats.js'
import type { ConsistencyGate } from './consistency-gate.js'
import type { LocalCallerQuery } from './local-caller-query.js'
import { QueryContextRouter } from './query-context-router.js'
import type { QueryHandler, QueryRegistration } from './query-handler.js'
import type { QueryHandlerStream } from './query-handler-stream.js'
import { type QueryOptions, QueryRouterState } from './query-router-state.js'

/** Forwards each query to one handler per component, and forwards the responses and updates to the caller. Payloads are not decoded. */
export class QueryRouter extends MessageRouter<QueryHandler, QueryHandlerStream, QueryContextRouter> {
  constructor(options: QueryOptions, deps: RouterDeps, gate?: ConsistencyGate) {
    super(new QueryRouterState('query', options, deps))
    this.shared.gate = gate
  }

  /** Number of outlier ejections since startup. */
  get ejections(): number {
    return this.shared.ejections
  }

  /** Subscription query counts across all contexts. */
  get subscriptions(): Readonly<SubscriptionCounts> {
    return this.shared.subscriptions
  }

  /**
   * Routes a `QueryRequest`. Writes the `QueryResponse`s to `caller` and then ends that stream, possibly before this method returns.
   * Returns the query, or undefined if it was rejected. The query can be cancelled, and must be resumed whenever the caller's transport
   * drains. `clientId` is used if the request has no client id. Throws if `readQuery` or `ShutdownGate` rejects it.
   */
  query(
    context: string,
    request: Buffer,
    caller: OutboundStream,
    clientId = ''
  ): LocalCallerQuery | undefined {
    return this.context(context).active.dispatch(request, caller, clientId)
  }

  /** Opens a subscriber's call. `clientId` is used for requests that have no client id. Throws if `ShutdownGate` rejects the call. */
  openSubscription(context: string, out: OutboundStream, clientId = ''): SubscriptionCall {
    this.shared.admission.checkCall(context)
    return this.context(context).subscriptions.openCall(out, clientId)
  }

  /** Returns the routable registrations of all contexts, with their result names. */
  *handledQueries(): Iterable<QueryRegistration> {
    for (const { routes } of this.contexts()) yield* routes.registrations()
  }

  /** Returns the number of subscription queries in progress in a context. */
  activeSubscriptions(context: string): number {
    return this.byName.get(context)?.subscriptions.size ?? 0
  }

  protected createContext(name: string): QueryContextRouter {
    return new QueryContextRouter(name, this.shared)
  }
}
