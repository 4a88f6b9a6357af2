import { QueryFlowControl, QueryReference, SubscriptionQueryRequest } from '../../wire/generated/query.js'
import { decodeMessage, scanEnvelope, scanQueryRequest } from '../../wire/index.js'
import type { MessageFailure } from '../handlers/error-response.js'
import type { QueryContextRouter } from '../query/query-context-router.js'
import { QueryHandlerStream } from '../query/query-handler-stream.js'
import { type FailureJson, RECORD_KINDS } from './link-records.js'
import { RemoteCallerQuery, type RemoteQueryCaller } from './remote-caller-query.js'
import { RemoteCallerSubscriptions } from './remote-caller-subscriptions.js'
import type { StreamAdvertiser } from './stream-advertiser.js'

/** Field numbers of `QueryProviderInbound` in query.proto. */
const FIELDS = { query: 2, subscription: 3, cancel: 5, flowControl: 6, instructionId: 4 }

/** Passes the queries of another node to local handlers, and sends the outcomes back. */
export class InboundQueryRelay implements RemoteQueryCaller {
  readonly #subscriptions: RemoteCallerSubscriptions

  constructor(
    private readonly context: QueryContextRouter,
    private readonly streams: StreamAdvertiser
  ) {
    this.#subscriptions = new RemoteCallerSubscriptions(context, streams)
    context.observers.add(this.#subscriptions).add(streams)
  }

  now(): number {
    return this.context.active.now()
  }

  /** Processes a `QueryProviderInbound` for the stream with this number. Returns true if the other node spent a permit on the message. */
  receive(number: number, message: Buffer): boolean {
    const { field, start, end } = scanEnvelope(message, FIELDS.instructionId)
    const body = message.subarray(start, end)
    const stream = this.streams.find(number)
    if (!(stream instanceof QueryHandlerStream)) {
      // The stream has already closed. If the message is a query, send it back to the other node. Otherwise drop it.
      if (field === FIELDS.query)
        this.streams.output.sendText(
          RECORD_KINDS.queryReturned,
          number,
          scanQueryRequest(body).messageIdentifier
        )
      return field !== FIELDS.subscription
    }
    switch (field) {
      case FIELDS.query:
        this.#accept(stream, body)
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
        this.#subscriptions.forward(stream, message, decodeMessage(SubscriptionQueryRequest, body))
        return false
      default:
        return false
    }
  }

  responded(handler: QueryHandlerStream, response: Buffer): boolean {
    const { output } = this.streams
    if (output.isFullOfResponses) return false
    output.send(RECORD_KINDS.queryResponse, this.streams.numberOf(handler), response)
    return true
  }

  completed(handler: QueryHandlerStream, queryId: string): void {
    this.streams.output.sendText(RECORD_KINDS.queryCompleted, this.streams.numberOf(handler), queryId)
  }

  returned(handler: QueryHandlerStream, queryId: string): void {
    this.streams.output.sendText(RECORD_KINDS.queryReturned, this.streams.numberOf(handler), queryId)
  }

  failed(
    handler: QueryHandlerStream,
    id: string,
    { code, message }: MessageFailure,
    isRefused: boolean
  ): void {
    const failure: FailureJson = { id, code, message, isRefused }
    this.streams.output.sendJson(RECORD_KINDS.queryFailed, this.streams.numberOf(handler), failure)
  }

  ended(query: RemoteCallerQuery): void {
    this.context.active.ended(query)
  }

  /** Cancels all queries from the other node after the link has closed. The other node reports the errors to the callers. */
  close(): void {
    this.context.observers.delete(this.#subscriptions)
    this.context.observers.delete(this.streams)
    for (const query of [...this.context.active.values()]) {
      if (query instanceof RemoteCallerQuery && query.caller === this) query.terminate()
    }
    this.#subscriptions.close()
  }

  #accept(stream: QueryHandlerStream, request: Buffer): void {
    const head = scanQueryRequest(request)
    const id = head.messageIdentifier
    if (!stream.handles(head.query)) {
      this.returned(stream, id)
      return
    }
    const existing = this.#find(id)
    const query = existing ?? new RemoteCallerQuery(head, Buffer.from(request), this)
    const rejection = existing === undefined ? this.context.active.accept(query) : undefined
    if (rejection === undefined) query.offer(stream)
    else this.failed(stream, id, rejection, true)
  }

  #find(id = ''): RemoteCallerQuery | undefined {
    const query = this.context.active.get(id)
    return query instanceof RemoteCallerQuery && query.caller === this ? query : undefined
  }
}
