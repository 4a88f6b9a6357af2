import type { LocalCallerQuery, QueryHandlerStream, QueryRouter } from '../../src/messaging/index.js'
import { QueryComplete, QuerySubscription } from '../../src/wire/generated/query.js'
import type { GrpcService, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { decodeMessage, type InterceptorChain, type InterceptorChains } from '../../src/wire/index.js'
import { type HandlerProtocol, type ServeHandlerOptions, serveHandler } from './handler-protocol.js'
import { interceptQuery, interceptSubscription } from './interception.js'

const SERVICE = '/io.axoniq.axonserver.grpc.query.QueryService'
/** Field numbers of `QueryProviderOutbound` in query.proto. `outboundAck` is `QueryProviderInbound.ack`. */
const FIELDS = { queryComplete: 5, subscriptionQueryResponse: 6, ack: 7, instructionId: 8, outboundAck: 1 }
const PROTOCOL: HandlerProtocol<QueryHandlerStream> = {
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
  }
}

/** Implements the gRPC service `io.axoniq.axonserver.grpc.query.QueryService`. */
export function queryService(
  queries: QueryRouter,
  options: ServeHandlerOptions,
  interception: InterceptorChains = {}
): GrpcService {
  return {
    methods: [
      {
        path: `${SERVICE}/OpenStream`,
        kind: 'bidiStream',
        operation: 'HANDLE_QUERIES',
        open: call => serveHandler(call, queries.openHandlerStream(call.context, call), PROTOCOL, options)
      },
      {
        path: `${SERVICE}/Query`,
        kind: 'serverStream',
        operation: 'DISPATCH_QUERY',
        open: call => new QueryCall(call, queries, interception.query)
      },
      {
        path: `${SERVICE}/Subscription`,
        kind: 'bidiStream',
        operation: 'DISPATCH_SUBSCRIPTION_QUERY',
        open: call =>
          interceptSubscription(
            queries.openSubscription(call.context, call, clientIdOf(call)),
            call,
            interception.subscriptionRequest
          )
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
    private readonly intercept: InterceptorChain | undefined
  ) {}

  onMessage(received: Buffer): void {
    try {
      const request = interceptQuery(received, this.call, this.intercept)
      if (request === undefined) return
      this.#query = this.queries.query(this.call.context, request, this.call, clientIdOf(this.call))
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
