import { ProcessingKey } from '../../wire/generated/common.js'
import type { QueryProviderInbound, QueryProviderOutbound, QueryRequest } from '../../wire/generated/query.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { HandleOptions, Handler, QueryRegistration } from '../api.js'
import type { Session } from '../calls/session.js'
import { abortable, Monitor, onAbort } from '../calls/waiting.js'
import type { HeldMemory } from '../channel.js'
import { MyelinError } from '../errors.js'
import { toReceived } from '../messages.js'
import { handling } from '../middleware/chain.js'
import { HandlerRegistry } from './handler-registry.js'
import type { HandlerStream } from './handler-stream.js'
import { type Response, toErrorResponse, toFailure, toPayload, toResponse } from './replies.js'
import { Subscribers } from './subscribers.js'

type Out = NonNullable<QueryProviderOutbound['request']>
type In = NonNullable<QueryProviderInbound['request']>

/** How long a handler may take for its first result, unless the query sets a limit. It equals the server's default timeout. */
export const QUERY_TIMEOUT_MS = 300_000

/** A query that is being handled. */
interface RunningQuery {
  readonly cancellation: AbortController
  readonly monitor: Monitor
  /** The number of results that the server has asked for. */
  demand: number
}

/** Runs a client's query handlers. */
export class QueryHandlers {
  readonly registry: HandlerRegistry<Out, In>
  readonly #subscribers: Subscribers

  constructor(private readonly session: Session) {
    const { clientId, name: componentName } = session.options
    this.#subscribers = new Subscribers(session)
    this.registry = new HandlerRegistry<Out, In>(session, {
      rpc: rpcs.QueryService.OpenStream,
      subscription: ($case, query, messageId) => ({
        $case,
        value: {
          messageId,
          query,
          clientId,
          componentName,
          resultName: this.registry.find(query)?.resultType ?? ''
        }
      }),
      serve: stream => this.#serve(stream)
    })
  }

  async register(type: string, handler: Handler, options: HandleOptions): Promise<QueryRegistration> {
    const { close, resultType } = await this.registry.register(type, handler, options)
    return {
      close,
      emit: async (update, filter) => this.#subscribers.emit(type, toPayload(resultType, update), filter),
      complete: async filter => this.#subscribers.complete(type, filter)
    }
  }

  #serve(stream: HandlerStream<Out, In>): (message: In) => void {
    const running = new Map<string, RunningQuery>()
    onAbort([stream.ended], reason => {
      for (const query of running.values()) cancel(query, reason)
      this.#subscribers.streamEnded(stream)
    })
    return message => {
      if (message.$case === 'subscriptionQueryRequest') {
        const { request } = message.value
        if (request?.$case === 'subscribe') this.#subscribers.add(stream, request.value)
        else if (request?.$case === 'unsubscribe') this.#subscribers.remove(request.value)
        else if (request?.$case === 'getInitialResult' && request.value.queryRequest !== undefined)
          stream.run(
            this.#sendInitialResult(stream, request.value.subscriptionIdentifier, request.value.queryRequest)
          )
        return
      }
      stream.permits.received()
      if (message.$case === 'query') return stream.run(this.#sendResults(stream, message.value, running))
      stream.permits.processed()
      if (message.$case === 'queryCancel') cancel(running.get(message.value.requestId))
      else if (message.$case === 'queryFlowControl') {
        const query = running.get(message.value.queryReference?.requestId ?? '')
        if (query !== undefined) query.demand += message.value.permits
        query?.monitor.notify()
      }
    }
  }

  /**
   * Sends a query's results as the server asks for them. The query holds its permit only until its first result or its timeout, because
   * a server may need permits for flow control and cancellations too: endless or stuck queries would otherwise block them for good.
   */
  async #sendResults(
    stream: HandlerStream<Out, In>,
    request: QueryRequest,
    running: Map<string, RunningQuery>
  ): Promise<void> {
    const { clock, randomId } = this.session.options
    const { messageIdentifier: requestId } = request
    const query: RunningQuery = { cancellation: new AbortController(), monitor: new Monitor(), demand: 0 }
    const { signal } = query.cancellation
    const timeout = () =>
      new MyelinError('AXONIQ-5006', `The handler of ${request.query} did not reply in time`)
    const timer = clock.after(timeoutMsOf(request), () => cancel(query, timeout()))
    const releasePermit = () => {
      timer.cancel()
      stream.permits.processed()
    }
    let sent = 0
    running.set(requestId, query)
    // Unless the query streams, the server may send flow control only once it has seen a second result.
    const demanded = () => query.monitor.until(() => sent < 2 || sent < query.demand || signal.aborted)
    for await (const value of this.#execute(request, stream.bytesOf(request), signal, demanded)) {
      if (sent++ === 0) releasePermit()
      await stream.send({ $case: 'queryResponse', value })
    }
    if (sent === 0) releasePermit()
    if (running.get(requestId) === query) running.delete(requestId)
    await stream.send({ $case: 'queryComplete', value: { messageId: randomId(), requestId } })
  }

  async #sendInitialResult(stream: HandlerStream<Out, In>, id: string, request: QueryRequest): Promise<void> {
    let value = toResponse(this.session, request.messageIdentifier)
    for await (value of this.#execute(request, stream.bytesOf(request), stream.ended)) break
    await this.#subscribers.send(stream, id, { $case: 'initialResult', value })
  }

  /** Yields the handler's results. A failure or an abort becomes the last response, even if the handler ignores the signal. */
  async *#execute(
    request: QueryRequest,
    bytes: number,
    signal: AbortSignal,
    demanded?: () => Promise<void>
  ): AsyncGenerator<Response> {
    const { session } = this
    const { messageIdentifier: id, query: type } = request
    const registered = this.registry.find(type)
    if (registered === undefined)
      return yield toErrorResponse(session, id, 'AXONIQ-5000', `No handler for query ${type}`)
    const { handler, resultType } = registered
    let results: AsyncIterator<unknown> | undefined
    let memory: HeldMemory | undefined
    let running: Promise<unknown> | undefined
    let isDone = false
    const nextResult = async () => {
      signal.throwIfAborted()
      const { done = false, value } = await results!.next()
      isDone = done
      return value
    }
    try {
      memory = session.hold(bytes)
      const message = toReceived(request, type, memory)
      running = handling(session, { kind: 'query', message }, async () => {
        const result = await handler(message, { signal })
        results = (result as Partial<AsyncIterable<unknown>> | undefined)?.[Symbol.asyncIterator]?.()
        return results === undefined ? result : nextResult()
      })
      let result = await abortable(running, [signal])
      while (!isDone) {
        yield toResponse(session, id, toPayload(resultType, result))
        if (results === undefined) return
        await demanded?.()
        result = await abortable(nextResult(), [signal])
      }
    } catch (error) {
      if (running === undefined) yield toErrorResponse(session, id, 'AXONIQ-1900', error)
      else if (signal.aborted) yield toErrorResponse(session, id, 'AXONIQ-5002', error)
      else yield toFailure(session, { kind: 'query', id, type }, error)
    } finally {
      // A handler that ignores a cancellation still holds its query.
      if (memory !== undefined) void Promise.allSettled([running]).then(() => memory?.close())
      Promise.resolve(results?.return?.()).catch(error => session.report(error))
    }
  }
}

function cancel(query: RunningQuery | undefined, reason?: unknown): void {
  query?.cancellation.abort(reason)
  query?.monitor.notify()
}

function timeoutMsOf({ processingInstructions }: QueryRequest): number {
  const timeout = processingInstructions.find(({ key }) => key === ProcessingKey.TIMEOUT)?.value?.data
  return timeout?.$case === 'numberValue' ? Math.min(timeout.value, QUERY_TIMEOUT_MS) : QUERY_TIMEOUT_MS
}
