import { QueryFlowControl, QueryReference, SubscriptionQueryRequest } from '../../wire/generated/query.js'
import { decodeMessage, scanEnvelope, scanQueryRequest } from '../../wire/index.js'
import type { Queries } from '../query/queries.js'
import type { QueryContext, QueryOffer } from '../query/query-context.js'
import type { QueryFailure } from '../query/query-failure.js'
import { QueryHandlerStream } from '../query/query-handler-stream.js'
import { type FailureText, RECORD_KINDS } from './link-records.js'
import type { OfferedStreams } from './offered-streams.js'
import { RemoteCallerQuery, type RemoteQueryCaller } from './remote-caller-query.js'
import { RemoteCallerSubscriptions } from './remote-caller-subscriptions.js'

/** query.proto, `QueryProviderInbound`. */
const FIELDS = { query: 2, subscription: 3, cancel: 5, flowControl: 6, instructionId: 4 }

/** Lets another node use the query handlers of this node. */
export class OfferedQueryHandlers implements QueryOffer, RemoteQueryCaller {
  readonly #context: QueryContext
  readonly #subscriptions: RemoteCallerSubscriptions

  constructor(
    context: string,
    queries: Queries,
    private readonly handlers: OfferedStreams
  ) {
    this.#context = queries.context(context)
    this.#subscriptions = new RemoteCallerSubscriptions(this.#context.subscriptions, handlers)
    for (const { query, stream, resultNames } of this.#context.handlers.registrations()) {
      if (!(stream instanceof QueryHandlerStream)) continue
      for (const resultName of resultNames) this.subscribed(stream, query, resultName)
    }
    this.#context.offers.add(this)
  }

  now(): number {
    return this.#context.active.now()
  }

  subscribed(stream: QueryHandlerStream, name: string, resultName: string): void {
    this.handlers.added(stream, { name, resultName })
  }

  unsubscribed(stream: QueryHandlerStream, name: string): void {
    this.handlers.removed(stream, name)
  }

  closed(stream: QueryHandlerStream, reason: string): void {
    this.#subscriptions.handlerClosed(stream)
    this.handlers.closed(stream, reason)
  }

  /** Returns a query whose handler left before the query arrived. True: the message cost the other node a permit. */
  return(handler: number, message: Buffer): boolean {
    const { field, start, end } = scanEnvelope(message, FIELDS.instructionId)
    if (field !== FIELDS.query) return field !== FIELDS.subscription
    const { messageIdentifier } = scanQueryRequest(message.subarray(start, end))
    this.handlers.output.sendText(RECORD_KINDS.queryReturned, handler, messageIdentifier)
    return true
  }

  /** Takes a `QueryProviderInbound`. True: the message cost the other node a permit. */
  receive(stream: QueryHandlerStream, message: Buffer): boolean {
    const { field, start, end } = scanEnvelope(message, FIELDS.instructionId)
    const body = message.subarray(start, end)
    switch (field) {
      case FIELDS.query:
        this.#take(stream, body)
        return true
      case FIELDS.flowControl: {
        const { queryReference, permits } = decodeMessage(QueryFlowControl, body)
        this.#find(queryReference?.requestId)?.grant(stream, permits)
        return true
      }
      case FIELDS.cancel:
        this.#find(decodeMessage(QueryReference, body).requestId)?.cancel(stream)
        return true
      case FIELDS.subscription:
        this.#subscriptions.tell(stream, message, decodeMessage(SubscriptionQueryRequest, body))
        return false
      default:
        return false
    }
  }

  answered(handler: QueryHandlerStream, response: Buffer): boolean {
    const { output } = this.handlers
    if (output.isFullOfResponses) return false
    output.send(RECORD_KINDS.queryAnswered, this.handlers.numberOf(handler), response)
    return true
  }

  completed(handler: QueryHandlerStream, queryId: string): void {
    this.handlers.output.sendText(RECORD_KINDS.queryCompleted, this.handlers.numberOf(handler), queryId)
  }

  returned(handler: QueryHandlerStream, queryId: string): void {
    this.handlers.output.sendText(RECORD_KINDS.queryReturned, this.handlers.numberOf(handler), queryId)
  }

  failed(handler: QueryHandlerStream, id: string, { code, message }: QueryFailure, isRefused: boolean): void {
    const failure: FailureText = { id, code, message, isRefused }
    this.handlers.output.sendJson(RECORD_KINDS.queryFailed, this.handlers.numberOf(handler), failure)
  }

  ended(query: RemoteCallerQuery): void {
    this.#context.active.ended(query)
  }

  /** This node is about to stop: its clients will register elsewhere. */
  withdraw(): void {
    for (const stream of this.#context.streams) {
      for (const query of stream.queries) this.unsubscribed(stream, query)
    }
  }

  /** The connection is closed. The other node answers its callers itself; the handlers here are told to stop. */
  close(): void {
    this.#context.offers.delete(this)
    for (const query of [...this.#context.active.values()]) {
      if (query instanceof RemoteCallerQuery && query.caller === this) query.terminate()
    }
    this.#subscriptions.close()
  }

  #take(stream: QueryHandlerStream, request: Buffer): void {
    const head = scanQueryRequest(request)
    const id = head.messageIdentifier
    if (!stream.queries.has(head.query)) {
      this.returned(stream, id)
      return
    }
    const known = this.#find(id)
    const query = known ?? new RemoteCallerQuery(head, Buffer.from(request), this)
    const refusal = known === undefined ? this.#context.active.take(query) : undefined
    if (refusal === undefined) query.give(stream)
    else this.failed(stream, id, refusal, true)
  }

  #find(id = ''): RemoteCallerQuery | undefined {
    const query = this.#context.active.get(id)
    return query instanceof RemoteCallerQuery && query.caller === this ? query : undefined
  }
}
