import type { SubscriptionQueryRequest } from '../../wire/generated/query.js'
import type { ErrorCode } from '../../wire/index.js'
import type { HandlerObserver } from '../handlers/router-context.js'
import type { QueryHandler } from '../query/query-handler.js'
import { unknownUnsubscribe } from '../subscription/provider-messages.js'
import type { RemoteSubscriptionCaller, Subscriptions } from '../subscription/subscriptions.js'
import { type FailureText, RECORD_KINDS } from './link-records.js'
import type { OfferedStreams } from './offered-streams.js'

/** Tracks the subscription queries that another node has forwarded to local handlers. */
export class RemoteCallerSubscriptions implements RemoteSubscriptionCaller, HandlerObserver {
  /** The handlers to which each subscription query has been announced, by subscription id. */
  readonly #told = new Map<string, Set<QueryHandler>>()

  constructor(
    private readonly subscriptions: Subscriptions,
    private readonly handlers: OfferedStreams
  ) {}

  /** Forwards a request from the other node to a handler. `message` is the `QueryProviderInbound` that contains the request. */
  tell(handler: QueryHandler, message: Buffer, { request }: SubscriptionQueryRequest): void {
    const id = request?.value.subscriptionIdentifier ?? ''
    if (request?.$case === 'subscribe' && !this.#begin(id, handler)) return
    handler.write(message)
    if (request?.$case === 'unsubscribe') this.#forget(id, handler)
  }

  /**
   * Forwards a response to the other node. Updates are not buffered for a slow node: the subscription query ends instead, and its
   * subscriber may subscribe again.
   */
  responded(handler: QueryHandler, id: string, response: Buffer): void {
    const { output } = this.handlers
    if (!output.isFull) {
      output.send(RECORD_KINDS.subscriptionAnswered, this.handlers.numberOf(handler), response)
      return
    }
    this.#end(id)
    this.#refuse(id, 'AXONIQ-1900', 'The connection between two nodes cannot keep up with its updates.')
  }

  closed(handler: QueryHandler): void {
    for (const id of [...this.#told.keys()]) this.#forget(id, handler)
  }

  close(): void {
    for (const id of [...this.#told.keys()]) this.#end(id)
  }

  #begin(id: string, handler: QueryHandler): boolean {
    const told = this.#told.get(id)
    if (told === undefined && !this.subscriptions.addRemoteCaller(id, this)) {
      const message = `A subscription query with id ${id} is already active. Use a unique id for each subscription query.`
      this.#refuse(id, 'AXONIQ-5007', message)
      return false
    }
    if (told === undefined) this.#told.set(id, new Set([handler]))
    else told.add(handler)
    return true
  }

  #refuse(id: string, code: ErrorCode, message: string): void {
    this.handlers.output.sendJson<FailureText>(RECORD_KINDS.subscriptionEnded, 0, { id, code, message })
  }

  #forget(id: string, handler: QueryHandler): void {
    const told = this.#told.get(id)
    if (told?.delete(handler) !== true || told.size > 0) return
    this.#told.delete(id)
    this.subscriptions.removeRemoteCaller(id)
  }

  #end(id: string): void {
    for (const handler of [...(this.#told.get(id) ?? [])]) {
      handler.write(unknownUnsubscribe(id))
      this.#forget(id, handler)
    }
  }
}
