import { retainableSlice } from '../../kernel/index.js'
import {
  type ErrorCode,
  GrpcStatus,
  identityOf,
  overloadError,
  ServerError,
  scanRequestMetaData,
  scanSubscriptionQueryResponse
} from '../../wire/index.js'
import { BoundedOutput } from '../flow/bounded-output.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import type { MessageFailure } from '../handlers/error-response.js'
import type { HandlerWaitQueue } from '../handlers/handler-wait-queue.js'
import { checkNames, oversizeFailure } from '../handlers/message-checks.js'
import { MESSAGE_BYTES } from '../handlers/router-state.js'
import { noHandlerFailure } from '../query/query-failure.js'
import type { QueryHandler } from '../query/query-handler.js'
import type { QueryRouterState } from '../query/query-router-state.js'
import type { QueryRoutes } from '../query/query-routes.js'
import { addToIndex, removeFromIndex } from '../set-index.js'
import {
  deliveredSize,
  encodeInitialResultRequest,
  encodeUnsubscribe,
  encodeUnsubscribeById,
  extractQueryRequest,
  wrapSubscriptionRequest
} from './handler-messages.js'
import { LostHandlers } from './lost-handlers.js'
import { SubscriptionCall, type SubscriptionHost } from './subscription-call.js'
import type { Replay } from './subscription-feed.js'
import { type SubscriptionDescription, SubscriptionQuery } from './subscription-query.js'
import { SubscriptionCountTable } from './subscription-stats.js'

/** Another node that has forwarded subscription queries to local handlers. */
export interface RemoteSubscriptionCaller {
  /** Returns the handlers that have one of that node's subscription queries. */
  handlers(): Iterable<QueryHandler>
  /** Forwards a `SubscriptionQueryResponse` to that node. */
  responded(handler: QueryHandler, subscriptionId: string, response: Buffer): void
  /** Ends a subscription query at its handlers, and reports `failure` to that node. */
  abort(subscriptionId: string, failure: MessageFailure): void
}

/** Manages the subscription queries of one context: announces them to handlers, and forwards the responses to subscribers. */
export class Subscriptions implements SubscriptionHost {
  readonly byQuery = new SubscriptionCountTable()
  readonly byComponent = new SubscriptionCountTable()
  readonly #calls = new Set<SubscriptionCall>()
  readonly #subscriptions = new Map<string, SubscriptionQuery>()
  /** The node that each forwarded subscription query came from, by subscription id. */
  readonly #remoteCallers = new Map<string, RemoteSubscriptionCaller>()
  readonly #byQueryName = new Map<string, Set<SubscriptionQuery>>()
  /** By the identity of the subscriber. Without access control, all count as one. */
  readonly #byCaller = new Map<string, Set<SubscriptionQuery>>()
  readonly #byHandler = new Map<QueryHandler, Set<SubscriptionQuery>>()
  readonly #lost: LostHandlers
  /**
   * The subscription queries that have ended, by id, each with the task that tells its handlers. One lost connection can end thousands, so
   * a task may run in a later tick, but always before the id is used again.
   */
  readonly #ended = new Map<string, () => void>()
  #endedIds: Iterator<string, undefined> | undefined
  readonly #tellHandlers: () => void

  constructor(
    private readonly context: string,
    private readonly routes: QueryRoutes,
    private readonly shared: QueryRouterState,
    private readonly awaited: Pick<HandlerWaitQueue<SubscriptionQuery>, 'canHold' | 'hold' | 'remove'>
  ) {
    this.#lost = new LostHandlers(shared.clock)
    this.#tellHandlers = shared.scheduler.job(context, () => this.#tellNext())
  }

  get size(): number {
    return this.#subscriptions.size
  }

  /** Total size of the two indexes that link handlers and subscription queries. Tests use it to detect leaks. */
  get entries(): number {
    let entries = 0
    for (const { handlers } of this.#subscriptions.values()) entries += handlers.size
    for (const subscriptions of this.#byHandler.values()) entries += subscriptions.size
    return entries
  }

  /** Yields the handlers that have a subscription query of a local or remote subscriber, some of them more than once. */
  *handlers(): Iterable<QueryHandler> {
    yield* this.#byHandler.keys()
    for (const remoteCaller of new Set(this.#remoteCallers.values())) yield* remoteCaller.handlers()
  }

  openCall(out: OutboundStream, clientId: string): SubscriptionCall {
    const call = new SubscriptionCall(new BoundedOutput(out), this, clientId)
    this.#calls.add(call)
    return call
  }

  /**
   * Starts a subscription query and announces it to all its handlers. Throws AXONIQ-5000 if no handler exists or is expected, AXONIQ-5007
   * if the id is in use, AXONIQ-2001 if the request is too large, and AXONIQ-1900 if a limit is reached.
   */
  open(description: SubscriptionDescription): SubscriptionQuery {
    const { clientId, subscriptionQuery } = description
    checkNames(description.id, description.query, description)
    this.#checkSize(description.query, description.request)
    this.shared.admission.checkMessage(this.context, clientId, () =>
      scanRequestMetaData(extractQueryRequest(subscriptionQuery))
    )
    const handlers = [...this.routes.registrations(description.query)]
    this.#check(description, handlers.length)
    const subscription = this.#add(description)
    for (const { stream } of handlers) this.#announce(subscription, stream)
    return subscription
  }

  /** Ends a subscription query and unsubscribes it at its handlers. Idempotent. */
  close(subscription: SubscriptionQuery): void {
    if (this.#subscriptions.get(subscription.id) !== subscription) return
    this.#subscriptions.delete(subscription.id)
    this.awaited.remove(subscription)
    removeFromIndex(this.#byQueryName, subscription.query, subscription)
    removeFromIndex(this.#byCaller, callerOf(subscription), subscription)
    subscription.ended()
    this.#ended.set(subscription.id, () => {
      const message = encodeUnsubscribe(subscription.subscriptionQuery)
      for (const handler of [...subscription.handlers]) {
        removeFromIndex(this.#byHandler, handler, subscription)
        handler.feed.unsubscribe(subscription.id, message)
      }
      subscription.memory.close()
    })
    this.#tellHandlers()
  }

  requestInitialResult(subscription: SubscriptionQuery, request: Buffer): void {
    this.#checkSize(subscription.query, request)
    this.awaited.remove(subscription)
    // A new request replaces one that is still waiting for a handler.
    subscription.takeRequest()
    subscription.cancelWait?.()
    if (this.#awaitProgress(subscription, request) || this.#sendInitialResultRequest(subscription, request))
      return
    if (!subscription.holdRequest(request))
      subscription.subscriber.initialResultFailed('AXONIQ-1900', subscription.memory.refuse(request.length))
    else if (!this.awaited.hold(subscription.query, subscription)) this.retry(subscription, true)
  }

  /** Retries an initial-result request that had no handler. If `isLate` is set, the request has waited too long and fails. */
  retry(subscription: SubscriptionQuery, isLate: boolean): void {
    const { query, subscriber } = subscription
    const request = subscription.takeRequest()
    if (request === undefined) return
    if (!isLate) this.requestInitialResult(subscription, request)
    else subscriber.initialResultFailed('AXONIQ-5000', noHandlerFailure(query).message)
  }

  /** Forwards a `SubscriptionQueryResponse` to its subscriber. If the subscription query is unknown, tells the handler to unsubscribe. */
  respond(handler: QueryHandler, response: Buffer): void {
    const { subscriptionIdentifier, kind } = scanSubscriptionQueryResponse(response)
    const subscription = this.#subscriptions.get(subscriptionIdentifier)
    if (subscription !== undefined) {
      subscription.deliver(handler, kind, response)
      return
    }
    const remoteCaller = this.#remoteCallers.get(subscriptionIdentifier)
    if (remoteCaller !== undefined) remoteCaller.responded(handler, subscriptionIdentifier, response)
    else if (!this.#ended.has(subscriptionIdentifier))
      handler.feed.send(subscriptionIdentifier, encodeUnsubscribeById(subscriptionIdentifier))
  }

  /** Returns whether a local or remote subscriber has a subscription query with this id. */
  isInUse(id: string): boolean {
    return this.#subscriptions.has(id) || this.#remoteCallers.has(id)
  }

  /** Registers a subscription query from another node. Its id must not be in use by any other subscriber. */
  addRemoteCaller(id: string, remoteCaller: RemoteSubscriptionCaller): void {
    this.#tellNow(id)
    this.#remoteCallers.set(id, remoteCaller)
  }

  removeRemoteCaller(id: string): void {
    this.#remoteCallers.delete(id)
  }

  /** Ends subscription queries from another node, given as their ids with the handlers to which they were announced. */
  closeRemote(announced: Iterable<readonly [string, ReadonlySet<QueryHandler>]>): void {
    for (const [id, handlers] of announced) {
      this.#remoteCallers.delete(id)
      this.#ended.set(id, () => {
        for (const { feed } of handlers) feed.unsubscribe(id)
      })
    }
    this.#tellHandlers()
  }

  /** Terminates a subscription query of a local subscriber. */
  end(id: string, code: ErrorCode, reason: string): void {
    const subscription = this.#subscriptions.get(id)
    if (subscription === undefined) return
    const message = `Subscription query ${subscription.query} was cancelled: ${reason}`
    this.failed(subscription.query, { code, message })
    subscription.subscriber.terminate(new ServerError(code, message, { status: GrpcStatus.CANCELLED }))
  }

  /** Terminates a subscription query of a local or remote subscriber. */
  abort(id: string, failure: MessageFailure): void {
    this.#remoteCallers.get(id)?.abort(id, failure)
    this.end(id, failure.code, failure.message)
  }

  failed(query: string, failure: MessageFailure): void {
    this.shared.stats.failed(this.context, 'subscription_query', query, failure)
  }

  /** Returns the failure for a request that is too large for the handlers on this node, or else undefined. */
  oversizeFailure(name: string, deliveredBytes: number): MessageFailure | undefined {
    return oversizeFailure(name, deliveredBytes, this.shared.options.messageBytesMax)
  }

  /**
   * Announces to a new handler all active subscription queries with the name `query`. If the handler is back after it was lost, those that
   * other handlers have served meanwhile end instead, because they lack its updates from that time.
   */
  replay(handler: QueryHandler, query: string): void {
    if (this.#lost.registered(handler)) {
      const served = [...(this.#byQueryName.get(query) ?? [])].filter(
        ({ handlers }) => handlers.size > 0 && !handlers.has(handler)
      )
      void this.shared.scheduler.forEach(this.context, served, subscription =>
        this.#endIncomplete(subscription, `its handler ${handler.clientId} was disconnected when it started`)
      )
    }
    if (this.#byQueryName.has(query)) handler.feed.replay(this.#replay(handler, query))
  }

  /**
   * Removes a closed handler. If it was lost, its subscription queries end, because updates may be missing. If it left in order, they
   * continue with the other handlers, and with this one once it has registered again. A move that takes too long is a loss.
   */
  handlerClosed(handler: QueryHandler, reason: string): void {
    const subscriptions = this.#byHandler.get(handler)
    this.#byHandler.delete(handler)
    const forEach = (action: (subscription: SubscriptionQuery) => void) => {
      if (subscriptions !== undefined) void this.shared.scheduler.forEach(this.context, subscriptions, action)
    }
    this.#lost.closed(handler, () =>
      forEach(subscription =>
        this.#endIncomplete(subscription, `its handler ${handler.clientId} has not reconnected in time`)
      )
    )
    forEach(subscription => this.#continueWithout(subscription, handler, reason))
  }

  callEnded(call: SubscriptionCall): void {
    this.#calls.delete(call)
  }

  /** Ends all calls. That takes several ticks if there are many, unless the node is stopping. */
  terminateAll(error: unknown): void {
    const { admission, scheduler } = this.shared
    if (admission.isClosed) for (const call of [...this.#calls]) call.terminate(error)
    else void scheduler.forEach(this.context, [...this.#calls], call => call.terminate(error))
  }

  randomId(): string {
    return this.shared.randomId()
  }

  #continueWithout(subscription: SubscriptionQuery, handler: QueryHandler, reason: string): void {
    const isResultMissing = subscription.removeHandler(handler)
    if (handler.isLost)
      this.#endIncomplete(
        subscription,
        `the connection to its handler ${handler.clientId} was lost (${reason})`
      )
    else if (isResultMissing && handler.isMoving)
      this.requestInitialResult(subscription, encodeInitialResultRequest(subscription.subscriptionQuery))
    else if (isResultMissing) {
      const message = `The handler has left (${reason}) before the initial result arrived.`
      subscription.subscriber.initialResultFailed('AXONIQ-4001', message)
    }
  }

  #endIncomplete(subscription: SubscriptionQuery, cause: string): void {
    if (this.#subscriptions.get(subscription.id) === subscription)
      this.end(subscription.id, 'AXONIQ-4001', `${cause}, so updates may be missing. Send the query again.`)
  }

  /** Holds a request for the initial result until a handler has caught up. Returns false if no consistency rule applies. */
  #awaitProgress(subscription: SubscriptionQuery, request: Buffer): boolean {
    const { query: name, subscriber } = subscription
    const queryRequest = extractQueryRequest(subscription.subscriptionQuery)
    if (!this.shared.gate?.applies(this.context, name, queryRequest)) return false
    const held = retainableSlice(request)
    subscription.cancelWait = this.shared.gate.hold(this.context, {
      name,
      request: queryRequest,
      memory: subscriber.memory,
      heldBytes: held.length + queryRequest.length,
      candidates: () => this.routes.registrations(name),
      release: (eligible, staleReason) => {
        subscription.staleReason = staleReason
        this.#sendInitialResultRequest(subscription, held, eligible)
      },
      fail: ({ code, message }) => subscriber.initialResultFailed(code, message)
    })
    return true
  }

  /** Requests the initial result from one instance of every component. Returns false if there is no handler. */
  #sendInitialResultRequest(
    subscription: SubscriptionQuery,
    request: Buffer,
    eligible?: ReadonlySet<QueryHandler>
  ): boolean {
    const selected = this.routes.select(
      subscription.query,
      extractQueryRequest(subscription.subscriptionQuery),
      eligible
    )
    const message = wrapSubscriptionRequest(request)
    for (const { stream, load } of selected) {
      // Announce the subscription query first, so that the handler is also notified when the subscription query ends.
      this.#announce(subscription, stream)
      subscription.requestInitialResult(stream, message, load?.start())
    }
    return selected.length > 0
  }

  #checkSize(query: string, request: Buffer): void {
    const failure = this.oversizeFailure(query, deliveredSize(request))
    if (failure !== undefined) throw new ServerError(failure.code, failure.message)
  }

  #check({ id, query, subscriber }: SubscriptionDescription, handlers: number): void {
    const { subscriptionsMax } = this.shared.options
    if (handlers === 0 && !this.awaited.canHold(query)) {
      // Clients recognize this error by its description and by the status CANCELLED, although AXONIQ-5000 normally has another status.
      throw new ServerError('AXONIQ-5000', noHandlerFailure(query).message, {
        status: GrpcStatus.CANCELLED,
        description: 'AXONIQ-5000'
      })
    }
    if (this.isInUse(id)) {
      const message = `A subscription query with id ${id} is already active. Use a unique id for each subscription query.`
      throw new ServerError('AXONIQ-5007', message)
    }
    // The subscription queries of other callers count half, so that no caller can use up the limit for the rest.
    const own = this.#byCaller.get(callerOf(subscriber))?.size ?? 0
    if (own + (this.size - own) / 2 >= subscriptionsMax) {
      const message = `Too many subscription queries are in progress in context ${this.context} on this node (the limit is ${subscriptionsMax}). Retry ${query} later.`
      throw new ServerError('AXONIQ-1900', message)
    }
  }

  #add(description: SubscriptionDescription): SubscriptionQuery {
    const { id, query, componentName, request, subscriber } = description
    const heldBytes = MESSAGE_BYTES + request.length + 2 * (id.length + query.length)
    if (!subscriber.memory.fits(heldBytes)) throw overloadError(subscriber.memory, heldBytes)
    this.#tellNow(id)
    const counts = [this.shared.subscriptions, this.byQuery.get(query), this.byComponent.get(componentName)]
    const subscription = new SubscriptionQuery(description, counts)
    this.#subscriptions.set(id, subscription)
    subscription.memory.charge(heldBytes)
    subscription.memory.onEvict(reason => this.end(id, 'AXONIQ-1900', reason))
    addToIndex(this.#byQueryName, query, subscription)
    addToIndex(this.#byCaller, callerOf(subscription), subscription)
    return subscription
  }

  /** Announces a subscription query to a handler, at most once. */
  #announce(subscription: SubscriptionQuery, handler: QueryHandler): void {
    if (this.#link(subscription, handler))
      handler.feed.subscribe(subscription.id, subscription.subscribeMessage)
  }

  *#replay(handler: QueryHandler, query: string): Replay {
    for (const subscription of this.#byQueryName.get(query) ?? []) {
      if (!handler.handles(query)) return
      yield this.#link(subscription, handler) ? subscription.subscribeMessage : undefined
    }
  }

  /** Records that a handler is about to learn of a subscription query. Returns false if it knows it already, or is closed. */
  #link(subscription: SubscriptionQuery, handler: QueryHandler): boolean {
    if (handler.isClosed || subscription.handlers.has(handler)) return false
    addToIndex(this.#byHandler, handler, subscription)
    subscription.handlers.add(handler)
    return true
  }

  /** Keeps its iterator between steps, because a new one would have to skip all deleted entries. */
  #tellNext(): boolean {
    this.#endedIds ??= this.#ended.keys()
    const { value: id } = this.#endedIds.next()
    if (id === undefined) this.#endedIds = undefined
    else this.#tellNow(id)
    return id !== undefined
  }

  #tellNow(id: string): void {
    const task = this.#ended.get(id)
    this.#ended.delete(id)
    task?.()
  }
}

function callerOf({ memory }: Pick<SubscriptionQuery, 'memory'>): string {
  return identityOf(memory.owner) ?? ''
}
