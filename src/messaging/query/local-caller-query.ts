import type { Reservation } from '../../kernel/index.js'
import { isRejection, type ScannedQuery, ServerError } from '../../wire/index.js'
import type { BoundedOutput } from '../flow/bounded-output.js'
import { encodeErrorResponse, type MessageFailure } from '../handlers/error-response.js'
import { markStale } from './consistency-gate.js'
import { INITIAL_PERMITS, RENEWAL_PERMITS } from './handler-instructions.js'
import type { QueryHandler, QueryRegistration } from './query-handler.js'
import { QueryTarget } from './query-target.js'
import { RunningQuery } from './running-query.js'

/** The operations that a query needs from `QueryDispatcher`. */
export interface QueryOwner {
  now(): number
  randomId(): string
  /** Called when a handler has completed the query. */
  handlerCompleted(query: LocalCallerQuery, target: QueryTarget, durationMs: number): void
  /** Called when a handler has responded with an error. Returns the error response, or a short substitute if it does not fit in memory. */
  handlerFailed(query: LocalCallerQuery, response: Buffer): Buffer
  /** Called when the server has generated an error response. */
  failed(head: ScannedQuery, failure: MessageFailure): void
  /** Selects another instance of the same component, if there is one. */
  substitute(query: LocalCallerQuery, registration: QueryRegistration): QueryRegistration | undefined
  /** Routes the query again. Called when all selected handlers went away before receiving the query. */
  retry(query: LocalCallerQuery, isLate: false): void
  /** Called once, when the query has ended. */
  ended(query: LocalCallerQuery): void
}

export interface LocalCallerQueryOptions {
  readonly head: ScannedQuery
  /** The encoded `QueryRequest`. */
  readonly request: Buffer
  readonly output: BoundedOutput
  readonly owner: QueryOwner
  /** How long the query may wait in a handler's queue if its request sets no timeout. */
  readonly waitMs: number
}

/** A query from a local caller. Scatters the request to the selected handlers and gathers their responses. */
export class LocalCallerQuery extends RunningQuery {
  /** The handlers that had caught up when a consistency rule released the query. Undefined without a rule. */
  eligible: ReadonlySet<QueryHandler> | undefined
  /** Set if the rule has released it although none had caught up. */
  staleReason: string | undefined
  /** Cancels the wait for that release. */
  cancelWait: (() => void) | undefined
  readonly #output: BoundedOutput
  readonly #owner: QueryOwner
  #unfinished = 0
  #hasSource = false
  /** The latest error response from a handler. The caller receives it only if no successful response follows. */
  #deferredError: Buffer | undefined
  /** Number of permits owed to the handlers. Each forwarded response adds one, and `#grantMore` pays them out in batches. */
  #forwarded = 0
  #isEnded = false

  constructor({ head, request, output, owner, waitMs }: LocalCallerQueryOptions) {
    super(head, request, owner, waitMs)
    this.#output = output
    this.#owner = owner
  }

  get callerMemory(): Reservation {
    return this.#output.out.memory
  }

  get hasSource(): boolean {
    return this.#hasSource
  }

  dispatch(registrations: readonly QueryRegistration[]): void {
    this.targets = registrations.map(registration => new QueryTarget(registration, this))
    this.#unfinished = this.targets.length
    for (const target of this.targets) {
      if (this.#isEnded) return
      this.#offer(target)
    }
  }

  respond(stream: QueryHandler, response: Buffer, isError: boolean): boolean {
    const target = this.#targetOf(stream)
    const isFault = isError && !isRejection(response)
    target?.attempt?.end(isFault ? 'failed' : 'succeeded')
    // This ends the query if the handler's queue has no room for flow control.
    target?.responded()
    if (this.#isEnded) return false
    if (this.isStreaming && !this.#isFromSource(stream, isError)) return false
    if (isError) {
      if (target !== undefined) target.hasFailed ||= isFault
      this.#deferredError = this.#owner.handlerFailed(this, this.#marked(response))
      return true
    }
    this.#deferredError = undefined
    this.#forward(this.#marked(response))
    this.#forwarded++
    this.#grantMore()
    return true
  }

  complete(stream: QueryHandler): void {
    const target = this.#targetOf(stream)
    if (target === undefined || target.isFinished) return
    target.attempt?.end('succeeded')
    target.finish()
    this.#owner.handlerCompleted(this, target, this.#owner.now() - this.receivedAtMs)
    this.#targetFinished()
  }

  /** Cancels the query because the caller has gone away. */
  cancel(): void {
    this.#conclude()
  }

  terminate(error: unknown): void {
    if (this.#conclude()) this.#output.out.fail(error)
  }

  /** Resumes granting permits after the caller's transport has drained. */
  resume(): void {
    if (this.#isEnded) return
    this.#output.drained()
    this.#grantMore()
  }

  timeOut(limitMs: number): void {
    this.reject({ code: 'AXONIQ-5006', message: `Query ${this.head.query} timed out after ${limitMs} ms.` })
  }

  /** Sends an error response to the caller and ends the query for all handlers. */
  reject(failure: MessageFailure): void {
    this.#sendError(failure)
    this.#end()
  }

  /** Counts an error that another node has reported against its handler. */
  handlerFailed(handler: QueryHandler): void {
    this.#targetOf(handler)?.attempt?.end('failed')
  }

  /** Fails the query for one remote handler, with the error that its node has reported. */
  fail(handler: QueryHandler, failure: MessageFailure): void {
    const target = this.#targetOf(handler)
    if (target === undefined || target.isFinished) return
    target.finish()
    this.targetFailed(target, failure)
  }

  returned(handler: QueryHandler): void {
    this.#targetOf(handler)?.returned()
  }

  targetReturned(target: QueryTarget): void {
    if (this.#isEnded) return
    const others = this.targets.filter(other => other !== target)
    const substitute = this.#owner.substitute(this, target.registration)
    if (substitute !== undefined) {
      const next = new QueryTarget(substitute, this)
      this.targets = [...others, next]
      this.#offer(next)
      return
    }
    // No other instance can replace the handler, so drop its target. If that was the last target, route the query again.
    this.targets = others
    if (others.length > 0) this.#targetFinished()
    else this.#owner.retry(this, false)
  }

  protected targetFailed(_target: QueryTarget, failure: MessageFailure): void {
    this.#sendError(failure)
    this.#targetFinished()
  }

  /** Offers the query to a handler. If the handler's queue is full, the whole query fails immediately. */
  #offer(target: QueryTarget): void {
    target.grant(INITIAL_PERMITS)
    const failure = target.offer()
    if (failure !== undefined) this.reject(failure)
  }

  /** Returns whether to forward a handler's response. A streaming query uses the first handler that succeeds, and cancels the others. */
  #isFromSource(stream: QueryHandler, isError: boolean): boolean {
    const target = this.#targetOf(stream)
    if (target === undefined || target.isFinished) return false
    if (this.#hasSource || isError) return true
    this.#hasSource = true
    for (const other of this.targets) {
      if (other === target || other.isFinished) continue
      other.cancel()
      this.#unfinished--
    }
    return true
  }

  /** Finds the target of a handler. Falls back to the client id, because a reconnecting client may respond on its other stream. */
  #targetOf(stream: QueryHandler): QueryTarget | undefined {
    let sameClient: QueryTarget | undefined
    for (const target of this.targets) {
      const handler = target.registration.stream
      if (handler === stream) return target
      if (handler.clientId === stream.clientId && !target.isFinished) sameClient ??= target
    }
    return sameClient
  }

  #targetFinished(): void {
    this.#unfinished--
    if (this.#unfinished > 0 || this.#isEnded) return
    if (this.#deferredError !== undefined) this.#forward(this.#deferredError)
    this.#end()
  }

  /** An error can be stale too, such as one for an entity that the read model does not have yet. */
  #marked(response: Buffer): Buffer {
    return this.staleReason === undefined ? response : markStale(response, this.staleReason)
  }

  #forward(response: Buffer): void {
    if (this.#isEnded) return
    if (this.#output.isFull) this.#terminateSlowCaller()
    else this.#output.write(response)
  }

  /** Propagates backpressure: handlers receive new permits only as fast as the caller reads responses. */
  #grantMore(): void {
    while (this.#forwarded >= RENEWAL_PERMITS && !this.#output.hasBackpressure && !this.#isEnded) {
      this.#forwarded -= RENEWAL_PERMITS
      for (const target of this.targets) target.grant(RENEWAL_PERMITS)
    }
  }

  #sendError(failure: MessageFailure): void {
    if (this.#isEnded) return
    this.#owner.failed(this.head, failure)
    this.#forward(encodeErrorResponse(this.#owner.randomId(), this.id, failure))
  }

  #terminateSlowCaller(): void {
    const message = `Query ${this.head.query} was cancelled, because the caller is not reading the responses. ${this.#output.refuse()}`
    this.#owner.failed(this.head, { code: 'AXONIQ-1900', message })
    this.terminate(new ServerError('AXONIQ-1900', message))
  }

  #end(): void {
    if (this.#conclude()) this.#output.out.end()
  }

  /** Ends the query and cancels its remaining targets. Returns false if it had already ended. */
  #conclude(): boolean {
    if (this.#isEnded) return false
    this.#isEnded = true
    this.cancelWait?.()
    this.#owner.ended(this)
    for (const target of this.targets) target.cancel()
    return true
  }
}
