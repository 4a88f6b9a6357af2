import type { QueryHandlerStream, QueryRouter } from '../../src/messaging/index.js'
import { QueryComplete, QuerySubscription } from '../../src/wire/generated/query.js'
import type { GrpcService } from '../../src/wire/grpc/index.js'
import { decodeMessage, type Interception, messageSchema, peekEnvelopeField } from '../../src/wire/index.js'
import { type HandlerProtocol, type ServeHandlerOptions, serveHandler } from './handler-protocol.js'
import { openQueryCall, openSubscriptionCall } from './query-calls.js'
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
        open: call => serveHandler(call, queries.openHandlerStream(call.context, call), PROTOCOL, options)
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
