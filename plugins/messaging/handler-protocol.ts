import type { ClientRegistrationRequest, HandlerStream } from '../../src/messaging/index.js'
import { FlowControl } from '../../src/wire/generated/common.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { decodeMessage, type MessageSchema, peekEnvelopeField } from '../../src/wire/index.js'
import {
  type InstructionFieldNumbers,
  InstructionStream,
  type InstructionStreamOptions
} from './instruction-stream.js'

/** Field numbers that `CommandProviderOutbound` and `QueryProviderOutbound` have in common. */
const FIELDS = { subscribe: 1, unsubscribe: 2, flowControl: 3, response: 4 }

/** The differences between the `OpenStream` rpcs of command handlers and query handlers. */
export interface HandlerProtocol<S> {
  /** The schema of the messages that the handler sends. */
  readonly schema: MessageSchema
  readonly fields: InstructionFieldNumbers
  /** Decodes a `CommandSubscription` or a `QuerySubscription`. */
  decodeSubscription(bytes: Buffer): ClientRegistrationRequest
  /** Processes an instruction that only this kind of handler sends. Returns false if the field is unknown. */
  processOther?(stream: S, field: number, request: Buffer): boolean
  /** Like `refuse` in `InstructionStreamOptions`, for the instructions that only this kind of handler sends. */
  refuseOther?(stream: S, message: Buffer, error: unknown): void
}

export type ServeHandlerOptions = Pick<InstructionStreamOptions, 'nodeName' | 'log' | 'scheduler'>

/** Returns the listener that applies the instructions of an `OpenStream` call to its handler stream. */
export function serveHandler<S extends HandlerStream>(
  call: StreamCall,
  stream: S,
  protocol: HandlerProtocol<S>,
  options: ServeHandlerOptions
): StreamListener {
  const { schema, fields } = protocol
  const process = (field: number, request: Buffer): boolean => {
    switch (field) {
      case FIELDS.response:
        stream.respond(request)
        return true
      case FIELDS.flowControl: {
        const { clientId, permits } = decodeMessage(FlowControl, request)
        stream.addPermits(clientId, permits)
        return true
      }
      case FIELDS.subscribe:
        stream.subscribe(protocol.decodeSubscription(request))
        return true
      case FIELDS.unsubscribe:
        stream.unsubscribe(protocol.decodeSubscription(request).name)
        return true
      default:
        return field === fields.ack || protocol.processOther?.(stream, field, request) === true
    }
  }
  const refuse = (message: Buffer, error: unknown) => {
    const response = peekEnvelopeField(message, FIELDS.response)
    if (response.length > 0) stream.refuseResponse(response, error)
    else protocol.refuseOther?.(stream, message, error)
  }
  // The first flow control instruction may identify the stream, which is not cheap.
  const isUrgent = (field: number) =>
    field > FIELDS.flowControl || (field === FIELDS.flowControl && stream.streamId !== '')
  const sender = `${stream.kind} handler`
  return new InstructionStream({
    call,
    stream,
    schema,
    fields,
    sender,
    process,
    refuse,
    isUrgent,
    ...options
  })
}
