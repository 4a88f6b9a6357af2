import type { CommandRouter, HandlerStream, IdempotentCommands } from '../../src/messaging/index.js'
import { CommandSubscription } from '../../src/wire/generated/command.js'
import type { GrpcService, UnaryCall } from '../../src/wire/grpc/index.js'
import {
  decodeMessage,
  type InterceptedCall,
  type Interception,
  messageSchema,
  ROUTED
} from '../../src/wire/index.js'
import { type HandlerProtocol, type ServeHandlerOptions, serveHandler } from './handler-protocol.js'
import { compensateIfFailed, RequestIntake, replaceWithError } from './request-intake.js'

const SERVICE = '/io.axoniq.axonserver.grpc.command.CommandService'
/** The command-specific details of the handler protocol. Field numbers are from `CommandProviderOutbound` in command.proto. */
const PROTOCOL: HandlerProtocol<HandlerStream> = {
  schema: messageSchema('command.CommandProviderOutbound'),
  fields: { ack: 5, instructionId: 6, outboundAck: 1 },
  decodeSubscription: bytes => {
    const { command, ...request } = decodeMessage(CommandSubscription, bytes)
    return { ...request, name: command }
  }
}

/** Implements the gRPC service `io.axoniq.axonserver.grpc.command.CommandService`. */
export function commandService(
  commands: CommandRouter,
  options: ServeHandlerOptions,
  interception: Interception,
  idempotent?: IdempotentCommands
): GrpcService {
  const intake = new RequestIntake('command', commands, interception)
  const dispatch = (
    call: UnaryCall,
    command: Buffer,
    received: Buffer,
    reply: (response: Buffer) => void
  ) => {
    // An idempotent command continues if its caller cancels, so that the retry finds it.
    const response = idempotent?.dispatch(call, command, received)
    if (response !== undefined) return void response.then(reply).catch(error => call.fail(error))
    const router = commands.context(call.context)
    const pending = router.dispatch(idempotent?.withoutMark(call.context, command) ?? command, reply)
    if (pending !== undefined) call.onCancel(() => router.abandon(pending))
  }
  return {
    methods: [
      {
        path: `${SERVICE}/OpenStream`,
        kind: 'bidiStream',
        isEndless: true,
        operation: 'HANDLE_COMMANDS',
        open: call => serveHandler(call, commands.openHandlerStream(call.context, call), PROTOCOL, options)
      },
      {
        path: `${SERVICE}/Dispatch`,
        kind: 'unary',
        operation: 'DISPATCH_COMMAND',
        handle: (received, call) => {
          const intercepted = interception.applies(call.context, 'command')
            ? interception.begin(call)
            : undefined
          const reply = (response: Buffer) => {
            if (interception.applies(call.context, 'command'))
              void interceptReply(call, intercepted ?? interception.begin(call), response)
            else call.reply(response)
          }
          intake.submit(
            received,
            call,
            intercepted,
            (command, sent) => dispatch(call, command, sent, reply),
            reply
          )
        }
      }
    ]
  }
}

/** Passes the response through its hooks. If one fails, the caller gets that error as the response. */
async function interceptReply(
  call: UnaryCall,
  intercepted: InterceptedCall,
  response: Buffer
): Promise<void> {
  try {
    const [edited] = await intercepted.edit('commandResponse', ROUTED.commandResponse, [response])
    compensateIfFailed(intercepted, edited!)
    call.reply(edited!)
  } catch (error) {
    intercepted.compensate(error)
    call.reply(replaceWithError(response, error))
  }
}
