import type { QueryRequestHead } from '../../wire/index.js'
import { type Failure, queueFull } from '../handlers/error-response.js'
import { HandlerTarget } from '../query/handler-target.js'
import { linkCongested } from '../query/query-failure.js'
import type { QueryHandler } from '../query/query-handler.js'
import { QueryRegistration } from '../query/query-registration.js'
import { RunningQuery } from '../query/running-query.js'

/** The node that sent a query to handlers here. It collects the responses and grants the permits for them. */
export interface RemoteQueryCaller {
  now(): number
  /** False: too much data waits for the other node, so the response was not sent. */
  answered(handler: QueryHandler, response: Buffer): boolean
  completed(handler: QueryHandler, queryId: string): void
  /** The handler has left before it got the query. */
  returned(handler: QueryHandler, queryId: string): void
  /** `isRefused`: the query ends for all its handlers, not only for this one. */
  failed(handler: QueryHandler, queryId: string, failure: Failure, isRefused: boolean): void
  /** No handler here works on the query any more. */
  ended(query: RemoteCallerQuery): void
}

/** A query of another node, until the handlers here have finished it. */
export class RemoteCallerQuery extends RunningQuery {
  #hasAnswer = false
  #isEnded = false

  constructor(
    head: QueryRequestHead,
    request: Buffer,
    readonly caller: RemoteQueryCaller
  ) {
    super(head, request, caller, 0)
  }

  get hasSource(): boolean {
    return this.isStreaming && this.#hasAnswer
  }

  /** Called once for each handler: several components here may handle the query. */
  give(handler: QueryHandler): void {
    const target = new HandlerTarget(new QueryRegistration(this.head.query, handler), this)
    this.targets = [...this.targets, target]
    if (target.offer()) return
    this.caller.failed(handler, this.id, queueFull(this.head.query, handler), true)
    this.#endIfFinished()
  }

  /** Lets the handler send more responses. */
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
    this.#hasAnswer = true
    if (!this.caller.answered(target.handler, response)) this.#cutOff(target)
    return true
  }

  complete(handler: QueryHandler): void {
    const target = this.#targetOf(handler)
    if (target === undefined) return
    target.finish()
    this.caller.completed(target.handler, this.id)
    this.#endIfFinished()
  }

  /** Tells the handlers to stop, because the connection to the other node or the context is closed. */
  terminate(): void {
    for (const target of this.targets) target.cancel()
    this.#endIfFinished()
  }

  /** The other node enforces the limit for the whole query. Here only the time to wait for a handler is limited. */
  timeOut(): void {
    this.expireWaiting()
  }

  targetReturned({ handler }: HandlerTarget): void {
    this.caller.returned(handler, this.id)
    this.#endIfFinished()
  }

  protected targetFailed({ handler }: HandlerTarget, failure: Failure): void {
    this.caller.failed(handler, this.id, failure, false)
    this.#endIfFinished()
  }

  /** Ends the query, because more responses would break the connection that all messages between the two nodes share. */
  #cutOff(target: HandlerTarget): void {
    target.cancel()
    this.targetFailed(target, linkCongested(this.head))
  }

  /**
   * A client that reconnects may answer on its other stream. A handler that has finished the query itself never answers for another
   * one, because applications with the same configuration may share a client id.
   */
  #targetOf(handler: QueryHandler): HandlerTarget | undefined {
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
