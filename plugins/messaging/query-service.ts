import type { LocalCallerQuery, QueryHandlerStream, QueryRouter } from '../../src/messaging/index.js'
import { QueryComplete, QuerySubscription } from '../../src/wire/generated/query.js'
import type { GrpcService, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import {
  decodeMessage,
  InterceptedStream,
  type Interception,
  messageSchema,
  peekEnvelopeField,
  ROUTED
} from '../../src/wire/index.js'
import { type HandlerProtocol, type ServeHandlerOptions, serveHandler } from './handler-protocol.js'
import { compensateIfFailed, RequestIntake, replaceWithError } from './request-intake.js'

const SERVICE = '/io.axoniq.axonserver.grpc.query.QueryService'
/** Field numbers of `QueryProviderOutbound` in query.proto. `outboundAck` is `QueryProviderInbound.ack`. */
const FIELDS = { queryComplete: 5, subscriptionQueryResponse: 6, ack: 7, instructionId: 8, outboundAck: 1 }
const PROTOCOL: HandlerProtocol<QueryHandlerStream> = {
  schema: messageSchema('query.QueryProviderOutbound'),
  fields: FIELDS,
  decodeSubscription: bytes => {
    const { query, ...request } = decodeMessage(QuerySubscription, bytes)
    return { ...request, name: query }
  },
  processOther: (stream, field, request) => {
    if (field === FIELDS.queryComplete) stream.complete(decodeMessage(QueryComplete, request).requestId)
    else if (field === FIELDS.subscriptionQueryResponse) stream.respondSubscription(request)
    else return false
    return true
  },
  refuseOther: (stream, message, error) => {
    const response = peekEnvelopeField(message, FIELDS.subscriptionQueryResponse)
    if (response.length > 0) stream.refuseSubscriptionResponse(response, error)
  }
}

interface QueryCallDeps {
  readonly queries: QueryRouter
  readonly interception: Interception
  readonly intake: RequestIntake
}

/** Implements the gRPC service `io.axoniq.axonserver.grpc.query.QueryService`. */
export function queryService(
  queries: QueryRouter,
  options: ServeHandlerOptions,
  interception: Interception
): GrpcService {
  const queryIntake = new RequestIntake('query', queries, interception)
  const subscriptionIntake = new RequestIntake('subscription_query', queries, interception)
  return {
    methods: [
      {
        path: `${SERVICE}/OpenStream`,
        kind: 'bidiStream',
        isEndless: true,
        operation: 'HANDLE_QUERIES',
        open: call => {
          const stream = queries.openHandlerStream(call.context, call)
          // Any other `user-agent` may be that of a proxy.
          const library = /grpc-(java|node|dotnet|csharp)/.exec(call.metadata.get('user-agent') ?? '')?.[1]
          if (library !== undefined) stream.permits.isJava = library === 'java'
          return serveHandler(call, stream, PROTOCOL, options)
        }
      },
      {
        path: `${SERVICE}/Query`,
        kind: 'serverStream',
        operation: 'DISPATCH_QUERY',
        chargesRequest: true,
        open: call => openQueryCall(call, { queries, interception, intake: queryIntake })
      },
      {
        path: `${SERVICE}/Subscription`,
        kind: 'bidiStream',
        isEndless: true,
        operation: 'DISPATCH_SUBSCRIPTION_QUERY',
        open: call => openSubscriptionCall(call, { queries, interception, intake: subscriptionIntake })
      }
    ]
  }
}

/** Serves a caller's `Query` call. */
export function openQueryCall(call: StreamCall, deps: QueryCallDeps): StreamListener {
  const { interception } = deps
  const responses = new QueryResponses(call, {
    interception,
    hook: 'queryResponse',
    envelope: ROUTED.queryResponse
  })
  return responses.serve(() => new QueryCall(responses, deps))
}

/** Serves a subscriber's call. */
export function openSubscriptionCall(call: StreamCall, deps: QueryCallDeps): StreamListener {
  const options = {
    interception: deps.interception,
    hook: 'queryResponse',
    envelope: ROUTED.subscriptionResponse
  } as const
  return new InterceptedStream(call, options).serve(responses => new SubscriberCall(responses, deps))
}

class QueryCall implements StreamListener {
  #query: LocalCallerQuery | undefined

  constructor(
    private readonly call: InterceptedStream,
    private readonly deps: QueryCallDeps
  ) {}

  onMessage(received: Buffer): void {
    const { call } = this
    const { queries, interception, intake } = this.deps
    intake.submit(
      received,
      call,
      interception.applies(call.context, 'query') ? call.intercepted : undefined,
      request => {
        this.#query = queries.query(call.context, request, call, clientIdOf(call))
      },
      refusal => {
        call.write(refusal)
        call.end()
      }
    )
  }

  onHalfClose(): void {}

  onCancel(): void {
    this.#query?.cancel()
  }

  onDrain(): void {
    this.#query?.resume()
  }
}

/** The responses to a query. If a hook fails, the caller gets that error as the last response. */
class QueryResponses extends InterceptedStream {
  protected override onIntercepted(responses: readonly Buffer[]): void {
    for (const response of responses) compensateIfFailed(this.intercepted, response)
  }

  protected override reportFailure(error: unknown, batch: readonly Buffer[]): void {
    this.call.write(replaceWithError(batch[0]!, error))
    this.call.end()
  }
}

/** Passes a subscriber's requests through the hooks, in order. If an interceptor rejects one, the call and the subscription end. */
class SubscriberCall implements StreamListener {
  readonly #subscription: ReturnType<QueryRouter['openSubscription']>
  /** What has arrived while a request waits for a hook. The call is paused meanwhile. Undefined if no request is waiting. */
  #backlog: (Buffer | 'halfClose')[] | undefined

  constructor(
    private readonly call: InterceptedStream,
    private readonly deps: QueryCallDeps
  ) {
    this.#subscription = deps.queries.openSubscription(call.context, call, clientIdOf(call))
  }

  onMessage(received: Buffer): void {
    const { call } = this
    if (this.#backlog !== undefined) this.#backlog.push(received)
    else if (!this.deps.interception.applies(call.context, 'query')) this.#subscription.onMessage(received)
    else void this.#intercept(received)
  }

  onHalfClose(): void {
    if (this.#backlog !== undefined) this.#backlog.push('halfClose')
    else this.#subscription.onHalfClose()
  }

  onCancel(): void {
    this.#subscription.onCancel()
  }

  onDrain(): void {
    this.#subscription.onDrain()
  }

  async #intercept(first: Buffer): Promise<void> {
    const { call } = this
    const { intake } = this.deps
    const backlog: (Buffer | 'halfClose')[] = [first]
    this.#backlog = backlog
    call.pause()
    for (let next = backlog.shift(); next !== undefined; next = backlog.shift()) {
      try {
        const request = next === 'halfClose' ? next : await intake.intercept(next, call, call.intercepted)
        if (call.isOver) return
        if (request === 'halfClose') this.#subscription.onHalfClose()
        else this.#subscription.onMessage(request)
      } catch (error) {
        if (next !== 'halfClose') intake.countFailure(call, next, error)
        if (!call.isOver) this.#subscription.onCancel()
        call.fail(error)
        return
      }
    }
    this.#backlog = undefined
    call.resume()
  }
}

/**
 * Reads the client id from the call's metadata. Java connectors released since 2026 send it with every call. With older connectors, a query
 * has a client id only if the application sets one.
 */
function clientIdOf({ metadata }: StreamCall): string {
  return metadata.get('axoniq-clientid') ?? ''
}
