import type { ContextCloseReason } from '../context-close-reason.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import type { MessageFailure } from '../handlers/error-response.js'
import type { HandlerRegistration } from '../handlers/handler.js'
import { HandlerWaitQueue } from '../handlers/handler-wait-queue.js'
import { PerContextRouter } from '../handlers/per-context-router.js'
import { SubscriptionQuery } from '../subscription/subscription-query.js'
import { Subscriptions } from '../subscription/subscriptions.js'
import type { LocalCallerQuery } from './local-caller-query.js'
import { QueryDispatcher } from './query-dispatcher.js'
import type { QueryHandler } from './query-handler.js'
import { QueryHandlerStream, type QueryStreamOwner } from './query-handler-stream.js'
import type { QueryRouterState } from './query-router-state.js'
import { QueryRoutes } from './query-routes.js'

/** The query handlers, queries and subscription queries of one context. */
export class QueryContextRouter
  extends PerContextRouter<QueryHandler, QueryHandlerStream>
  implements QueryStreamOwner
{
  readonly routes: QueryRoutes
  readonly active: QueryDispatcher
  readonly subscriptions: Subscriptions
  /** Queries and initial-result requests that are waiting for a handler to register. */
  readonly awaited: HandlerWaitQueue<LocalCallerQuery | SubscriptionQuery>
  /** The handlers whose queued queries are being rerouted. */
  readonly #rerouting = new Set<QueryHandler>()

  constructor(
    name: string,
    readonly shared: QueryRouterState
  ) {
    super(name)
    this.routes = new QueryRoutes(name, shared.clients, query => shared.createSelector(name, query))
    this.awaited = new HandlerWaitQueue(shared.clock, (query, isLate) => {
      if (query instanceof SubscriptionQuery) this.subscriptions.retry(query, isLate)
      else this.active.retry(query, isLate)
    })
    this.active = new QueryDispatcher(name, this.routes, shared, this.awaited, queueName =>
      this.reserve(queueName)
    )
    this.subscriptions = new Subscriptions(name, this.routes, shared, this.awaited)
  }

  responded(handler: QueryHandler, response: Buffer): void {
    this.active.respond(handler, response)
  }

  responseRefused(handler: QueryHandler, requestId: string, failure: MessageFailure): void {
    this.active.get(requestId)?.abort(handler, failure)
  }

  expire(): void {
    this.active.expire()
  }

  override close(end: ContextCloseReason): void {
    this.subscriptions.terminateAll(end.error)
    this.active.terminateAll(end.error)
    super.close(end)
  }

  protected createStream(out: OutboundStream): QueryHandlerStream {
    return new QueryHandlerStream(this, out, this.shared.options.waitingMax)
  }

  /** Adds a handler to the routing table, and sends it the active subscription queries that have the registered query name. */
  protected addRoute(handler: QueryHandler, registration: HandlerRegistration): void {
    const { name, resultName } = registration
    if (!this.routes.add(name, resultName, handler)) return
    this.shared.handlers.handlerAdded(registration)
    this.subscriptions.replay(handler, name)
    this.awaited.handlerRegistered(name)
  }

  /** A query that is queued while an earlier call is still at work is rerouted by a later call, or when the stream closes. */
  protected rerouteQueued(handler: QueryHandler): void {
    if (handler.tasks.size === 0 || this.#rerouting.has(handler)) return
    this.#rerouting.add(handler)
    void this.shared.scheduler.forEach(this.name, this.#rerouteInSteps(handler))
  }

  protected releaseMessages(stream: QueryHandlerStream, reason: string, onReleased: () => void): void {
    stream.queue.drain()
    const tasks = [...stream.tasks]
    stream.tasks.clear()
    const { isMoving } = stream
    // This may take several ticks, because selecting among thousands of instances is slow.
    function* inSteps(): Iterable<void> {
      for (const task of tasks) yield task.isWaiting && isMoving ? task.returned() : task.handlerLost(reason)
      onReleased()
    }
    this.subscriptions.handlerClosed(stream, reason)
    if (tasks.length === 0) onReleased()
    else void this.shared.scheduler.forEach(this.name, inSteps())
  }

  *#rerouteInSteps(handler: QueryHandler): Iterable<void> {
    for (const task of [...handler.tasks]) if (task.isWaiting) yield task.returned()
    this.#rerouting.delete(handler)
  }
}
