import { type ErrorCode, type QueryRequestHead, ServerError } from '../../wire/index.js'
import type { BoundedOutput } from '../flow/bounded-output.js'
import { encodeErrorResponse, type Failure, queueFull } from '../handlers/error-response.js'
import { FIRST_GRANT, LATER_GRANT } from './handler-instructions.js'
import { HandlerTarget } from './handler-target.js'
import type { QueryHandler } from './query-handler.js'
import type { QueryRegistration } from './query-registration.js'
import { RunningQuery } from './running-query.js'

/** What a query needs from the table of queries that it belongs to. */
export interface QueryOwner {
  now(): number
  randomId(): string
  /** A handler has completed the query. */
  answered(query: ActiveQuery, target: HandlerTarget, durationMs: number): void
  /** A handler has answered with an error. Returns the response that the query may keep for its caller. */
  handlerFailed(query: ActiveQuery, response: Buffer): Buffer
  /** The server has answered with an error. */
  failed(code: ErrorCode): void
  /** Another instance of the same component. */
  substitute(query: ActiveQuery, registration: QueryRegistration): QueryRegistration | undefined
  /** All handlers have left before they got the query. */
  unhandled(query: ActiveQuery): void
  /** The query has ended. */
  ended(query: ActiveQuery): void
}

export interface ActiveQueryOptions {
  readonly head: QueryRequestHead
  /** The `QueryRequest`. */
  readonly request: Buffer
  readonly output: BoundedOutput
  readonly owner: QueryOwner
  /** How long the query may wait for a handler if its request sets no timeout. */
  readonly waitMs: number
}

/** A query from its arrival until its caller has all responses. */
export class ActiveQuery extends RunningQuery {
  readonly #output: BoundedOutput
  readonly #owner: QueryOwner
  #unfinished = 0
  #hasSource = false
  /** The latest error of a handler; the caller gets it if no success follows. */
  #heldError: Buffer | undefined
  /** Responses that were passed on, and not yet replaced by new permits for the handlers. */
  #passedOn = 0
  #isEnded = false

  constructor({ head, request, output, owner, waitMs }: ActiveQueryOptions) {
    super(head, request, owner, waitMs)
    this.#output = output
    this.#owner = owner
  }

  get hasSource(): boolean {
    return this.#hasSource
  }

  dispatch(registrations: readonly QueryRegistration[]): void {
    this.targets = registrations.map(registration => new HandlerTarget(registration, this))
    this.#unfinished = this.targets.length
    for (const target of this.targets) {
      if (this.#isEnded) return
      this.#offer(target)
    }
  }

  respond(stream: QueryHandler, response: Buffer, isError: boolean): boolean {
    if (this.#isEnded) return false
    if (this.isStreaming && !this.#isFromSource(stream, isError)) return false
    if (isError) {
      const target = this.#targetOf(stream)
      if (target !== undefined) target.hasFailed = true
      this.#heldError = this.#owner.handlerFailed(this, response)
      return true
    }
    this.#heldError = undefined
    this.#forward(response)
    this.#passedOn++
    this.#grantMore()
    return true
  }

  complete(stream: QueryHandler): void {
    const target = this.#targetOf(stream)
    if (target === undefined || target.isFinished) return
    target.finish()
    this.#owner.answered(this, target, this.#owner.now() - this.receivedAtMs)
    this.#targetFinished()
  }

  /** The caller has left. */
  cancel(): void {
    this.#conclude()
  }

  terminate(error: unknown): void {
    if (this.#conclude()) this.#output.fail(error)
  }

  /** The caller's transport has caught up. */
  resume(): void {
    if (this.#isEnded) return
    this.#output.caughtUp()
    this.#grantMore()
  }

  timeOut(limitMs: number): void {
    this.refuse({ code: 'AXONIQ-5006', message: `Query ${this.head.query} timed out after ${limitMs} ms.` })
  }

  /** The server answers with an error in place of all handlers, and the query ends. */
  refuse(failure: Failure): void {
    this.#answerError(failure)
    this.#end()
  }

  /** Another node answers with an error in place of a handler that is connected to it. */
  fail(handler: QueryHandler, failure: Failure): void {
    const target = this.#targetOf(handler)
    if (target === undefined || target.isFinished) return
    target.finish()
    this.targetFailed(target, failure)
  }

  returned(handler: QueryHandler): void {
    this.#targetOf(handler)?.returned()
  }

  targetReturned(target: HandlerTarget): void {
    if (this.#isEnded) return
    const others = this.targets.filter(other => other !== target)
    const substitute = this.#owner.substitute(this, target.registration)
    if (substitute !== undefined) {
      const next = new HandlerTarget(substitute, this)
      this.targets = [...others, next]
      this.#offer(next)
      return
    }
    // A handler that left before it got the query does not count. If no other one is left, the query has no handler.
    this.targets = others
    if (others.length > 0) this.#targetFinished()
    else this.#owner.unhandled(this)
  }

  protected targetFailed(_target: HandlerTarget, failure: Failure): void {
    this.#answerError(failure)
    this.#targetFinished()
  }

  /** If the queue of the handler is full, the whole query ends with an error at once. */
  #offer(target: HandlerTarget): void {
    target.grant(FIRST_GRANT)
    if (!target.offer()) this.refuse(queueFull(this.head.query, target.handler))
  }

  /** The first handler that answers without error becomes the only source; the others are told to stop. */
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

  /** A client that reconnects may answer on its other stream. */
  #targetOf(stream: QueryHandler): HandlerTarget | undefined {
    let ofClient: HandlerTarget | undefined
    for (const target of this.targets) {
      const handler = target.registration.stream
      if (handler === stream) return target
      if (handler.clientId === stream.clientId && !target.isFinished) ofClient ??= target
    }
    return ofClient
  }

  #targetFinished(): void {
    this.#unfinished--
    if (this.#unfinished > 0 || this.#isEnded) return
    if (this.#heldError !== undefined) this.#forward(this.#heldError)
    this.#end()
  }

  #forward(response: Buffer): void {
    if (this.#isEnded) return
    if (this.#output.isFull) this.#cutOff()
    else this.#output.write(response)
  }

  /** Grants handlers more responses only as fast as the caller reads them. */
  #grantMore(): void {
    while (this.#passedOn >= LATER_GRANT && !this.#output.isBehind && !this.#isEnded) {
      this.#passedOn -= LATER_GRANT
      for (const target of this.targets) target.grant(LATER_GRANT)
    }
  }

  #answerError(failure: Failure): void {
    if (this.#isEnded) return
    this.#owner.failed(failure.code)
    this.#forward(encodeErrorResponse(this.#owner.randomId(), this.id, failure))
  }

  #cutOff(): void {
    const message = `The caller of ${this.head.query} does not read the responses; the query was cancelled.`
    this.#owner.failed('AXONIQ-1900')
    this.terminate(new ServerError('AXONIQ-1900', message))
  }

  #end(): void {
    if (this.#conclude()) this.#output.end()
  }

  /** False: the query had already ended. */
  #conclude(): boolean {
    if (this.#isEnded) return false
    this.#isEnded = true
    this.#owner.ended(this)
    for (const target of this.targets) target.cancel()
    return true
  }
}
