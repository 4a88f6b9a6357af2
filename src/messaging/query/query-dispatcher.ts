import { type Reservation, retainableSlice } from '../../kernel/index.js'
import { isRejection, type ScannedQuery, scanRequestMetaData, scanResponse } from '../../wire/index.js'
import { BoundedOutput } from '../flow/bounded-output.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { encodeErrorResponse, limitExceededFailure, type MessageFailure } from '../handlers/error-response.js'
import type { HandlerWaitQueue } from '../handlers/handler-wait-queue.js'
import { oversizeFailure, readQuery } from '../handlers/message-checks.js'
import { ADDED_BYTES_MAX, encodeQueryForHandler } from './handler-instructions.js'
import { LocalCallerQuery, type QueryOwner } from './local-caller-query.js'
import { noHandlerFailure } from './query-failure.js'
import type { QueryHandler, QueryRegistration } from './query-handler.js'
import type { QueryRouterState } from './query-router-state.js'
import type { QueryRoutes } from './query-routes.js'
import type { QueryTarget } from './query-target.js'
import type { RunningQuery } from './running-query.js'

/** Dispatches the queries of one context. Queries in progress are tracked by message id. */
export class QueryDispatcher implements QueryOwner {
  readonly #queries = new Map<string, RunningQuery>()
  /** The memory of queries that are waiting for a handler or holding back an error response. Otherwise, their targets are charged. */
  readonly #retained = new Map<RunningQuery, Reservation>()

  constructor(
    private readonly context: string,
    private readonly routes: QueryRoutes,
    private readonly shared: QueryRouterState,
    private readonly awaited: Pick<
      HandlerWaitQueue<LocalCallerQuery>,
      'canHold' | 'hold' | 'remove' | 'waiting'
    >,
    private readonly reserve: (queueName?: string) => Reservation
  ) {}

  /** Routes a query from a local client; see `QueryRouter.query`. */
  dispatch(request: Buffer, caller: OutboundStream, clientId: string): LocalCallerQuery | undefined {
    const scanned = readQuery(request)
    const head = scanned.clientId === '' ? { ...scanned, clientId } : scanned
    this.shared.admission.checkMessage(this.context, head.clientId, () => scanRequestMetaData(request))
    this.shared.stats.received(this.context)
    const isGated = this.shared.gate?.applies(this.context, head.query, request)
    const registrations = isGated ? this.#candidates(head, request) : this.#select(head, request)
    const isHandled = registrations.length > 0 || this.awaited.canHold(head.query)
    const failure = isHandled ? this.#checkAdmission(head, request) : noHandlerFailure(head.query)
    if (failure !== undefined) {
      this.#reject(head, caller, failure)
      return undefined
    }
    const { waitMs } = this.shared.options
    const output = new BoundedOutput(caller)
    // Copy the request. It is a slice of a larger receive buffer, which would otherwise stay in memory for the query's lifetime.
    const query = new LocalCallerQuery({ head, request: Buffer.from(request), output, owner: this, waitMs })
    this.#add(query)
    if (isGated) this.#awaitProgress(query)
    else if (registrations.length > 0) query.dispatch(registrations)
    else this.#awaitHandler(query)
    return query
  }

  /** Admits a query that another node has sent to local handlers. Returns the failure if the query is rejected. */
  accept(query: RunningQuery): MessageFailure | undefined {
    const failure = this.#checkAdmission(query.head, query.request)
    if (failure === undefined) this.#add(query)
    return failure
  }

  get(messageId: string): RunningQuery | undefined {
    return this.#queries.get(messageId)
  }

  values(): Iterable<RunningQuery> {
    return this.#queries.values()
  }

  /** Passes a handler's `QueryResponse` to its query. */
  respond(stream: QueryHandler, response: Buffer): void {
    const { requestIdentifier, isError } = scanResponse(response)
    const isAccepted = this.#queries.get(requestIdentifier)?.respond(stream, response, isError)
    if (isAccepted !== true) this.shared.stats.lateResponses++
  }

  complete(stream: QueryHandler, requestId: string): void {
    this.#queries.get(requestId)?.complete(stream)
  }

  /** Reroutes a query whose remote handler went away before receiving it. */
  returned(handler: QueryHandler, requestId: string): void {
    const query = this.#queries.get(requestId)
    if (query instanceof LocalCallerQuery) query.returned(handler)
  }

  /** Processes an error that another node reports for one of its handlers. If `isRefused` is set, the query ends for all handlers. */
  fail(handler: QueryHandler, requestId: string, failure: MessageFailure, isRefused: boolean): void {
    const query = this.#queries.get(requestId)
    if (!(query instanceof LocalCallerQuery)) return
    query.handlerFailed(handler)
    if (isRefused) query.reject(failure)
    else query.fail(handler, failure)
  }

  /** Fails the queries that have timed out. A streaming query has no time limit once it has been delivered. */
  expire(): void {
    const { timeoutMs } = this.shared.options
    const cutoffMs = this.now() - timeoutMs
    for (const query of [...this.#queries.values()]) {
      if (!query.isStreaming && query.receivedAtMs <= cutoffMs) query.timeOut(timeoutMs)
      else query.expireWaiting()
    }
  }

  terminateAll(error: unknown): void {
    for (const query of [...this.#queries.values()]) query.terminate(error)
  }

  now(): number {
    return this.shared.clock.monotonicMs()
  }

  randomId(): string {
    return this.shared.randomId()
  }

  handlerCompleted(
    { head }: LocalCallerQuery,
    { registration, hasFailed }: QueryTarget,
    durationMs: number
  ): void {
    this.shared.stats.responded(this.context, durationMs)
    const timer = this.shared.stats.timers.record(
      this.context,
      head.query,
      head.clientId,
      registration.stream.clientId,
      durationMs
    )
    if (hasFailed && timer !== undefined) timer.errors++
  }

  handlerFailed(query: LocalCallerQuery, response: Buffer): Buffer {
    if (!isRejection(response)) this.shared.stats.handlerErrors++
    const failure = this.#retain(query, response.length, '<error responses>')
    return failure === undefined
      ? retainableSlice(response)
      : encodeErrorResponse(this.randomId(), query.id, failure)
  }

  failed(head: ScannedQuery, failure: MessageFailure): void {
    this.shared.stats.failed(this.context, 'query', head.query, failure)
  }

  substitute(
    { head, request, eligible }: LocalCallerQuery,
    { stream }: QueryRegistration
  ): QueryRegistration | undefined {
    return this.routes
      .select(head.query, request, eligible)
      .find(registration => registration.stream.componentName === stream.componentName)
  }

  ended(query: RunningQuery): void {
    this.#queries.delete(query.head.messageIdentifier)
    this.shared.inProgress--
    this.#release(query)
    if (this.awaited.waiting > 0 && query instanceof LocalCallerQuery) this.awaited.remove(query)
  }

  /** Tries again to route a query that had no handler. If `isLate` is set, the query has waited too long and fails. */
  retry(query: LocalCallerQuery, isLate: boolean): void {
    const isGated = !isLate && this.shared.gate?.applies(this.context, query.head.query, query.request)
    const registrations = isLate || isGated ? [] : this.routes.select(query.head.query, query.request)
    this.#release(query)
    if (isGated) this.#awaitProgress(query)
    else if (registrations.length > 0) query.dispatch(registrations)
    else if (isLate) query.reject(noHandlerFailure(query.head.query))
    else this.#awaitHandler(query)
  }

  #select(head: ScannedQuery, request: Buffer, eligible?: ReadonlySet<QueryHandler>): QueryRegistration[] {
    const registrations = this.routes.select(head.query, request, eligible)
    return registrations.length > 0 ? registrations : this.#retired(head, request)
  }

  /** Returns all handlers among which `#select` chooses. */
  #candidates(head: ScannedQuery, request: Buffer): QueryRegistration[] {
    const registrations = [...this.routes.registrations(head.query)]
    return registrations.length > 0 ? registrations : this.#retired(head, request)
  }

  #retired(head: ScannedQuery, request: Buffer): QueryRegistration[] {
    const { admission } = this.shared
    const isNeeded =
      admission.isLeaving && admission.isNeeded(head.clientId, () => scanRequestMetaData(request))
    return isNeeded ? this.routes.retired(head.query) : []
  }

  #awaitProgress(query: LocalCallerQuery): void {
    const { head, request, heldBytes } = query
    query.cancelWait = this.shared.gate!.hold(this.context, {
      name: head.query,
      request,
      timeoutMs: head.timeoutMs,
      memory: query.callerMemory,
      heldBytes,
      candidates: () => this.#candidates(head, request),
      release: (eligible, staleReason) => {
        query.eligible = eligible
        query.staleReason = staleReason
        query.restartWait()
        query.dispatch(this.#select(head, request, eligible))
      },
      fail: failure => query.reject(failure)
    })
  }

  #add(query: RunningQuery): void {
    this.#queries.set(query.head.messageIdentifier, query)
    this.shared.inProgress++
  }

  #awaitHandler(query: LocalCallerQuery): void {
    const failure = this.#retain(query, query.heldBytes)
    if (failure !== undefined) query.reject(failure)
    else if (!this.awaited.hold(query.head.query, query)) query.reject(noHandlerFailure(query.head.query))
  }

  /** Charges `bytes` for the query, in place of any earlier charge. Returns the failure if they do not fit. */
  #retain(query: RunningQuery, bytes: number, queueName?: string): MessageFailure | undefined {
    this.#release(query)
    const memory = this.reserve(queueName)
    this.#retained.set(query, memory)
    return memory.tryCharge(bytes) ? undefined : limitExceededFailure(memory.refuse(bytes))
  }

  #release(query: RunningQuery): void {
    this.#retained.get(query)?.close()
    this.#retained.delete(query)
  }

  #checkAdmission(
    { query, messageIdentifier, timeoutMs }: ScannedQuery,
    request: Buffer
  ): MessageFailure | undefined {
    const { messageBytesMax, waitMs } = this.shared.options
    if (request.length + ADDED_BYTES_MAX > messageBytesMax) {
      // The remaining time only decreases, so no later encoding is longer than this one.
      const { length } = encodeQueryForHandler(request, timeoutMs ?? waitMs, true)
      if (length > messageBytesMax) return oversizeFailure(query, length, messageBytesMax)
    }
    if (this.#queries.has(messageIdentifier)) {
      const message = `A query with id ${messageIdentifier} is already in progress. Use a unique id for each query.`
      return { code: 'AXONIQ-5007', message }
    }
    return this.shared.checkLimits(query, this.context, this.#queries.size)
  }

  #reject(head: ScannedQuery, caller: OutboundStream, failure: MessageFailure): void {
    this.failed(head, failure)
    caller.write(encodeErrorResponse(this.randomId(), head.messageIdentifier, failure))
    caller.end()
  }
}
