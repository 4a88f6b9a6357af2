import type { LocalCallerQuery, QueryHandlerStream, QueryRouter } from '../../src/messaging/index.js'
import { QueryComplete, QuerySubscription } from '../../src/wire/generated/query.js'
import type { GrpcService, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import {
  decodeMessage,
  type InterceptorChains,
  messageSchema,
  peekEnvelopeField
} from '../../src/wire/index.js'
import { type HandlerProtocol, type ServeHandlerOptions, serveHandler } from './handler-protocol.js'
import { RequestIntake } from './request-intake.js'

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

/** Implements the gRPC service `io.axoniq.axonserver.grpc.query.QueryService`. */
export function queryService(
  queries: QueryRouter,
  options: ServeHandlerOptions,
  interception: InterceptorChains = {}
): GrpcService {
  const queryIntake = new RequestIntake('query', queries, interception.query)
  const subscriptionIntake = new RequestIntake(
    'subscription_query',
    queries,
    interception.subscriptionRequest
  )
  return {
    methods: [
      {
        path: `${SERVICE}/OpenStream`,
        kind: 'bidiStream',
        isEndless: true,
        operation: 'HANDLE_QUERIES',
        open: call => serveHandler(call, queries.openHandlerStream(call.context, call), PROTOCOL, options)
      },
      {
        path: `${SERVICE}/Query`,
        kind: 'serverStream',
        operation: 'DISPATCH_QUERY',
        chargesRequest: true,
        open: call => new QueryCall(call, queries, queryIntake)
      },
      {
        path: `${SERVICE}/Subscription`,
        kind: 'bidiStream',
        isEndless: true,
        operation: 'DISPATCH_SUBSCRIPTION_QUERY',
        open: call =>
          subscriptionIntake.wrap(queries.openSubscription(call.context, call, clientIdOf(call)), call)
      }
    ]
  }
}

/**
 * Reads the client id from the call's metadata. Java connectors released since 2026 send it with every call. With older connectors, a query
 * has a client id only if the application sets one.
 */
function clientIdOf({ metadata }: StreamCall): string {
  return metadata.get('axoniq-clientid') ?? ''
}

/** A caller's `Query` call. */
class QueryCall implements StreamListener {
  #query: LocalCallerQuery | undefined

  constructor(
    private readonly call: StreamCall,
    private readonly queries: QueryRouter,
    private readonly intake: RequestIntake
  ) {}

  onMessage(received: Buffer): void {
    try {
      const refusal = this.intake.submit(received, this.call, request => {
        this.#query = this.queries.query(this.call.context, request, this.call, clientIdOf(this.call))
      })
      if (refusal === undefined) return
      this.call.write(refusal)
      this.call.end()
    } catch (error) {
      this.call.fail(error)
    }
  }

  onHalfClose(): void {}

  onCancel(): void {
    this.#query?.cancel()
  }

  onDrain(): void {
    this.#query?.resume()
  }
}
