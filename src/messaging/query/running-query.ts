import type { ScannedQuery } from '../../wire/index.js'
import { limitExceededFailure, type MessageFailure, queueFullFailure } from '../handlers/error-response.js'
import { MESSAGE_BYTES } from '../handlers/router-state.js'
import { encodeQueryForHandler } from './handler-instructions.js'
import { connectionLostFailure, queueTimeoutFailure } from './query-failure.js'
import type { QueryHandler } from './query-handler.js'
import type { ParentQuery, QueryTarget } from './query-target.js'

/** A query that its handlers have not completed yet. It comes from a local caller (`LocalCallerQuery`) or another node (`RemoteCallerQuery`). */
export abstract class RunningQuery implements ParentQuery {
  readonly receivedAtMs: number
  /** Whether this streaming query has chosen the handler that supplies its responses. It chooses the first one to respond successfully. */
  abstract readonly hasSource: boolean
  protected targets: readonly QueryTarget[] = []
  #expiresAtMs: number

  /** `waitMs` is how long the query may wait in a handler's queue if the request sets no timeout. */
  constructor(
    readonly head: ScannedQuery,
    /** The encoded `QueryRequest`. */
    readonly request: Buffer,
    private readonly clock: { now(): number },
    private readonly waitMs: number
  ) {
    this.receivedAtMs = clock.now()
    this.#expiresAtMs = this.receivedAtMs + (head.timeoutMs ?? waitMs)
  }

  get id(): string {
    return this.head.messageIdentifier
  }

  /** Estimated memory of the query: its request, and the strings that were read from it. */
  get heldBytes(): number {
    const { messageIdentifier, query, clientId, componentName } = this.head
    const characters = messageIdentifier.length + query.length + clientId.length + componentName.length
    return MESSAGE_BYTES + 2 * characters + this.request.length
  }

  get priority(): number {
    return this.head.priority
  }

  /** Whether this is a streaming query, which takes its responses from a single handler and may never end. */
  get isStreaming(): boolean {
    return this.head.clientSupportsStreaming
  }

  /** Returns the client ids of the handlers that have not completed the query. */
  *handlers(): Iterable<string> {
    for (const { handler, isFinished } of this.targets) if (!isFinished) yield handler.clientId
  }

  /** Gives a query that sets no timeout its full time in a handler's queue, after it has been held elsewhere. */
  restartWait(): void {
    if (this.head.timeoutMs === undefined) this.#expiresAtMs = this.clock.now() + this.waitMs
  }

  /** Cancels the targets that are still queued after the query's delivery deadline. */
  expireWaiting(): void {
    for (const target of this.targets) {
      if (!target.isWaiting || !this.isExpired()) continue
      target.cancel()
      this.targetExpired(target)
    }
  }

  /** Cancels the query at a handler that has received it, and reports `failure` to the caller. */
  abort(handler: QueryHandler, failure: MessageFailure): void {
    const target = this.targets.find(one => one.handler === handler && !one.isWaiting && !one.isFinished)
    if (target === undefined) return
    target.attempt?.end('failed')
    target.cancel()
    this.targetFailed(target, failure)
  }

  isExpired(): boolean {
    return this.clock.now() >= this.#expiresAtMs
  }

  toMessage(): Buffer {
    return encodeQueryForHandler(this.request, this.#expiresAtMs - this.clock.now(), this.isStreaming)
  }

  targetExpired(target: QueryTarget): void {
    this.targetFailed(target, queueTimeoutFailure(this.head, target.handler))
  }

  targetLost(target: QueryTarget, reason: string): void {
    this.targetFailed(target, connectionLostFailure(this.head, target.handler, reason))
  }

  targetOverrun(target: QueryTarget): void {
    this.targetFailed(target, queueFullFailure(this.head.query, target.handler))
  }

  targetEvicted(target: QueryTarget, reason: string): void {
    this.targetFailed(target, limitExceededFailure(reason))
  }

  abstract targetReturned(target: QueryTarget): void
  /** Processes a `QueryResponse`. Returns false if the response is no longer needed. */
  abstract respond(handler: QueryHandler, response: Buffer, isError: boolean): boolean
  /** Records that a handler has sent all its responses. */
  abstract complete(handler: QueryHandler): void
  /** Ends the query with an error and cancels it at its handlers. */
  abstract terminate(error: unknown): void
  /** Called when the query as a whole has been running for more than `limitMs`. */
  abstract timeOut(limitMs: number): void
  /** Reports the failure of a target to the caller. The target is already marked as finished. */
  protected abstract targetFailed(target: QueryTarget, failure: MessageFailure): void
}
