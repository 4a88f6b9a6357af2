import type { ScannedQuery } from '../../wire/index.js'
import type { MessageFailure } from '../handlers/error-response.js'
import { linkCongestedFailure } from '../query/query-failure.js'
import type { QueryHandler } from '../query/query-handler.js'
import { QueryRegistration } from '../query/query-registration.js'
import { QueryTarget } from '../query/query-target.js'
import { RunningQuery } from '../query/running-query.js'

/** Another node that has sent a query to local handlers. That node gathers the responses and grants the permits for them. */
export interface RemoteQueryCaller {
  now(): number
  /** Forwards a `QueryResponse`. Returns false, without sending it, if the link has too many unsent bytes. */
  responded(handler: QueryHandler, response: Buffer): boolean
  completed(handler: QueryHandler, queryId: string): void
  /** Called if the handler went away before it received the query. */
  returned(handler: QueryHandler, queryId: string): void
  /** Reports a failure. If `isRefused` is set, the query ends for all its handlers, not only for `handler`. */
  failed(handler: QueryHandler, queryId: string, failure: MessageFailure, isRefused: boolean): void
  /** Called when no local handler is processing the query any longer. */
  ended(query: RemoteCallerQuery): void
}

/** A query from another node, tracked until the local handlers have completed it. */
export class RemoteCallerQuery extends RunningQuery {
  #hasResponse = false
  #isEnded = false

  constructor(
    head: ScannedQuery,
    request: Buffer,
    readonly caller: RemoteQueryCaller
  ) {
    super(head, request, caller, 0)
  }

  get hasSource(): boolean {
    return this.isStreaming && this.#hasResponse
  }

  /** Offers the query to a handler. Called once per handler, because several local components may handle the same query. */
  offer(handler: QueryHandler): void {
    const target = new QueryTarget(new QueryRegistration(this.head.query, handler), this)
    this.targets = [...this.targets, target]
    const failure = target.offer()
    if (failure === undefined) return
    this.caller.failed(handler, this.id, failure, true)
    this.#endIfFinished()
  }

  /** Allows a handler to send `permits` more responses. */
  grant(handler: QueryHandler, permits: number): void {
    this.#targetOf(handler)?.grant(permits)
  }

  cancel(handler: QueryHandler): void {
    this.#targetOf(handler)?.cancel()
    this.#endIfFinished()
  }

  respond(handler: QueryHandler, response: Buffer): boolean {
    const target = this.#targetOf(handler)
    if (target === undefined) return false
    this.#hasResponse = true
    if (!this.caller.responded(target.handler, response)) this.#failCongested(target)
    return true
  }

  complete(handler: QueryHandler): void {
    const target = this.#targetOf(handler)
    if (target === undefined) return
    target.finish()
    this.caller.completed(target.handler, this.id)
    this.#endIfFinished()
  }

  /** Cancels the query at all handlers, because the link or the context has closed. */
  terminate(): void {
    for (const target of this.targets) target.cancel()
    this.#endIfFinished()
  }

  /** Enforces only the deadline for delivery. The caller's node enforces the timeout of the query as a whole. */
  timeOut(): void {
    this.expireWaiting()
  }

  targetReturned({ handler }: QueryTarget): void {
    this.caller.returned(handler, this.id)
    this.#endIfFinished()
  }

  protected targetFailed({ handler }: QueryTarget, failure: MessageFailure): void {
    this.caller.failed(handler, this.id, failure, false)
    this.#endIfFinished()
  }

  /** Fails a target because the link is congested. More responses could overflow the connection, which carries all traffic to that node. */
  #failCongested(target: QueryTarget): void {
    target.cancel()
    this.targetFailed(target, linkCongestedFailure(this.head))
  }

  /**
   * Finds a handler's unfinished target. If the handler has no target, the lookup falls back to the client id, because a reconnecting
   * client may respond on its other stream. There is no fallback if the handler's target has finished, because separate applications can
   * share a client id.
   */
  #targetOf(handler: QueryHandler): QueryTarget | undefined {
    const own = this.targets.findLast(target => target.handler === handler)
    if (own !== undefined) return own.isFinished ? undefined : own
    return this.targets.find(target => !target.isFinished && target.handler.clientId === handler.clientId)
  }

  #endIfFinished(): void {
    if (this.#isEnded || this.targets.some(({ isFinished }) => !isFinished)) return
    this.#isEnded = true
    this.caller.ended(this)
  }
}
