import type { Logger } from '../../src/kernel/index.js'
import type { Queries, QueryHandlerStream } from '../../src/messaging/index.js'
import { FlowControl } from '../../src/wire/generated/common.js'
import { QueryComplete, QuerySubscription } from '../../src/wire/generated/query.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { decodeMessage } from '../../src/wire/index.js'
import { InstructionStream } from './instruction-stream.js'
import { KeptInstructions } from './kept-instructions.js'

/** query.proto, `QueryProviderOutbound`: what a handler sends; `outboundAck` is `QueryProviderInbound.ack`. */
const FIELDS = {
  subscribe: 1,
  unsubscribe: 2,
  flowControl: 3,
  queryResponse: 4,
  queryComplete: 5,
  subscriptionQueryResponse: 6,
  ack: 7,
  instructionId: 8,
  outboundAck: 1
}

export interface QueryServiceOptions {
  readonly queries: Queries
  readonly nodeName: string
  readonly log: Logger
}

/** The stream of one query handler. */
export function openQueryStream(
  call: StreamCall,
  { queries, nodeName, log }: QueryServiceOptions
): StreamListener {
  const stream = queries.openHandlerStream(call.context, call)
  const kept = new KeptInstructions(call)
  const process = (field: number, request: Buffer) => receive(stream, kept, field, request)
  return new InstructionStream({
    call,
    stream,
    fields: FIELDS,
    nodeName,
    log,
    sender: 'query handler',
    process
  })
}

/** False: this server does not know the instruction. */
function receive(
  stream: QueryHandlerStream,
  kept: KeptInstructions,
  field: number,
  request: Buffer
): boolean {
  switch (field) {
    case FIELDS.queryResponse:
      stream.respond(request)
      return true
    case FIELDS.queryComplete:
      stream.complete(decodeMessage(QueryComplete, request).requestId)
      return true
    case FIELDS.subscriptionQueryResponse:
      stream.respondSubscription(request)
      return true
    case FIELDS.flowControl: {
      const { clientId, permits } = decodeMessage(FlowControl, request)
      kept.identify(request)
      stream.addPermits(clientId, permits)
      return true
    }
    case FIELDS.subscribe: {
      const { query, resultName, clientId, componentName } = decodeMessage(QuerySubscription, request)
      stream.subscribe(query, resultName, clientId, componentName)
      kept.add(query, request)
      return true
    }
    case FIELDS.unsubscribe: {
      const { query } = decodeMessage(QuerySubscription, request)
      stream.unsubscribe(query)
      kept.remove(query)
      return true
    }
    default:
      return field === FIELDS.ack
  }
}
