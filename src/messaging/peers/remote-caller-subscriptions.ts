import type { SubscriptionQueryRequest } from '../../wire/generated/query.js'
import type { ErrorCode } from '../../wire/index.js'
import { limitExceededFailure, type MessageFailure } from '../handlers/error-response.js'
import type { HandlerObserver } from '../handlers/per-context-router.js'
import type { QueryContextRouter } from '../query/query-context-router.js'
import type { QueryHandler } from '../query/query-handler.js'
import { addToIndex, removeFromIndex } from '../set-index.js'
import { SharedAnnouncements } from '../subscription/subscription-feed.js'
import type { RemoteSubscriptionCaller, Subscriptions } from '../subscription/subscriptions.js'
import { type FailureJson, RECORD_KINDS } from './link-records.js'
import type { StreamAdvertiser } from './stream-advertiser.js'

/** Tracks the subscription queries that another node has forwarded to local handlers. */
export class RemoteCallerSubscriptions implements RemoteSubscriptionCaller, HandlerObserver {
  /** The handlers to which each subscription query has been announced, by subscription id. */
  readonly #announced = new Map<string, Set<QueryHandler>>()
  readonly #idsByHandler = new Map<QueryHandler, Set<string>>()
  readonly #announcements = new SharedAnnouncements()
  private readonly subscriptions: Subscriptions

  constructor(
    private readonly context: QueryContextRouter,
    private readonly streams: StreamAdvertiser
  ) {
    this.subscriptions = context.subscriptions
  }

  handlers(): Iterable<QueryHandler> {
    return this.#idsByHandler.keys()
  }

  /** Forwards a request from the other node to a handler. `message` is the `QueryProviderInbound` that contains the request. */
  forward(handler: QueryHandler, message: Buffer, { request }: SubscriptionQueryRequest): void {
    const id = request?.value.subscriptionIdentifier ?? ''
    if (!this.#announced.has(id) && this.subscriptions.isInUse(id)) {
      // Another subscription query already uses this id. Do not forward the request, because the handler would apply it to the other query.
      const reason = `A subscription query with id ${id} is already active. Use a unique id for each subscription query.`
      if (request?.$case === 'subscribe') this.#reportEnded(id, 'AXONIQ-5007', reason)
      return
    }
    // The other node may have a higher size limit than this node and its clients.
    const failure = this.subscriptions.oversizeFailure('The request', message.length)
    if (failure !== undefined) {
      this.abort(id, failure)
      return
    }
    const isAnnounced = this.#announced.get(id)?.has(handler) === true
    if (request?.$case === 'subscribe' && !isAnnounced) {
      this.#track(id, handler)
      const shared = this.#announcements.share(id, message)
      handler.feed.subscribe(id, shared.message, shared)
      return
    }
    // The message may wait in the feed, where it must not retain the receive buffer that it is a slice of.
    const copy = Buffer.from(message)
    if (request?.$case === 'unsubscribe' && isAnnounced) {
      this.#untrack(id, handler)
      handler.feed.unsubscribe(id, copy)
    } else handler.feed.send(id, copy)
  }

  /**
   * Forwards a response to the other node. If that node is too slow, the subscription query ends rather than buffering updates. The
   * subscriber may then subscribe again.
   */
  responded(handler: QueryHandler, id: string, response: Buffer): void {
    const { output } = this.streams
    if (!output.isFull) {
      output.send(RECORD_KINDS.subscriptionResponse, this.streams.numberOf(handler), response)
      return
    }
    this.abort(
      id,
      limitExceededFailure('The connection between two nodes cannot keep up with the subscription updates.')
    )
  }

  abort(id: string, { code, message }: MessageFailure): void {
    this.#end(id)
    this.#reportEnded(id, code, message)
  }

  closed(handler: QueryHandler): void {
    const ids = this.#idsByHandler.get(handler)
    this.#idsByHandler.delete(handler)
    if (ids !== undefined)
      void this.context.shared.scheduler.forEach(this.context.name, ids, id => this.#untrack(id, handler))
  }

  close(): void {
    this.subscriptions.closeRemote(this.#announced)
    this.#announced.clear()
    this.#idsByHandler.clear()
  }

  #track(id: string, handler: QueryHandler): void {
    this.subscriptions.addRemoteCaller(id, this)
    addToIndex(this.#announced, id, handler)
    addToIndex(this.#idsByHandler, handler, id)
  }

  #reportEnded(id: string, code: ErrorCode, message: string): void {
    this.streams.output.sendJson<FailureJson>(RECORD_KINDS.subscriptionEnded, 0, { id, code, message })
  }

  #untrack(id: string, handler: QueryHandler): void {
    removeFromIndex(this.#idsByHandler, handler, id)
    const announced = this.#announced.get(id)
    if (announced?.delete(handler) !== true || announced.size > 0) return
    this.#announced.delete(id)
    this.subscriptions.removeRemoteCaller(id)
  }

  #end(id: string): void {
    const handlers = this.#announced.get(id)
    if (handlers === undefined) return
    this.#announced.delete(id)
    for (const handler of handlers) removeFromIndex(this.#idsByHandler, handler, id)
    this.subscriptions.closeRemote([[id, handlers]])
  }
}
