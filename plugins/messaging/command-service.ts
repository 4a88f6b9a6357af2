import type { CommandRouter, HandlerStream } from '../../src/messaging/index.js'
import { CommandSubscription } from '../../src/wire/generated/command.js'
import type { GrpcService } from '../../src/wire/grpc/index.js'
import { decodeMessage, type InterceptorChains, messageSchema } from '../../src/wire/index.js'
import { type HandlerProtocol, type ServeHandlerOptions, serveHandler } from './handler-protocol.js'
import { RequestIntake } from './request-intake.js'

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
  interception: InterceptorChains = {}
): GrpcService {
  const intake = new RequestIntake('command', commands, interception.command)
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
          const refusal = intake.submit(received, call, command => {
            const pending = commands.dispatch(call.context, command, response => call.reply(response))
            if (pending !== undefined) call.onCancel(() => commands.abandon(pending))
          })
          if (refusal !== undefined) call.reply(refusal)
        }
      }
    ]
  }
}
