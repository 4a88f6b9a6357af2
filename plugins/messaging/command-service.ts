import type { Logger } from '../../src/kernel/index.js'
import type { CommandHandlerStream, Messaging } from '../../src/messaging/index.js'
import { CommandSubscription } from '../../src/wire/generated/command.js'
import { FlowControl } from '../../src/wire/generated/common.js'
import type { GrpcService, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { decodeMessage, type Interception } from '../../src/wire/index.js'
import { InstructionStream } from './instruction-stream.js'
import { interceptedCommand } from './intercepted-methods.js'
import { KeptInstructions } from './kept-instructions.js'

const SERVICE = '/io.axoniq.axonserver.grpc.command.CommandService'
/** command.proto, `CommandProviderOutbound`: what a handler sends; `outboundAck` is `CommandProviderInbound.ack`. */
const FIELDS = {
  subscribe: 1,
  unsubscribe: 2,
  flowControl: 3,
  commandResponse: 4,
  ack: 5,
  instructionId: 6,
  outboundAck: 1
}

/** io.axoniq.axonserver.grpc.command.CommandService */
export function commandService(
  messaging: Messaging,
  log: Logger,
  interception: Interception = {}
): GrpcService {
  return {
    methods: [
      {
        path: `${SERVICE}/OpenStream`,
        kind: 'bidiStream',
        operation: 'HANDLE_COMMANDS',
        open: call => openStream(call, messaging, log)
      },
      {
        path: `${SERVICE}/Dispatch`,
        kind: 'unary',
        operation: 'DISPATCH_COMMAND',
        handle: (received, call) => {
          const command = interceptedCommand(received, call, interception.command)
          if (command === undefined) return
          const pending = messaging.commands.dispatch(call.context, command, response => call.reply(response))
          if (pending !== undefined) call.onCancel(() => messaging.commands.abandon(pending))
        }
      }
    ]
  }
}

/** The stream of one command handler. */
function openStream(call: StreamCall, { commands, node }: Messaging, log: Logger): StreamListener {
  const stream = commands.openHandlerStream(call.context, call)
  const kept = new KeptInstructions(call)
  const process = (field: number, request: Buffer) => receive(stream, kept, field, request)
  return new InstructionStream({
    call,
    stream,
    fields: FIELDS,
    nodeName: node.name,
    log,
    sender: 'command handler',
    process
  })
}

/** False: this server does not know the instruction. */
function receive(
  stream: CommandHandlerStream,
  kept: KeptInstructions,
  field: number,
  request: Buffer
): boolean {
  switch (field) {
    case FIELDS.commandResponse:
      stream.respond(request)
      return true
    case FIELDS.flowControl: {
      const { clientId, permits } = decodeMessage(FlowControl, request)
      kept.identify(request)
      stream.addPermits(clientId, permits)
      return true
    }
    case FIELDS.subscribe: {
      const subscription = decodeMessage(CommandSubscription, request)
      stream.subscribe(subscription)
      kept.replace(subscription.command, request)
      return true
    }
    case FIELDS.unsubscribe: {
      const { command } = decodeMessage(CommandSubscription, request)
      stream.unsubscribe(command)
      kept.remove(command)
      return true
    }
    default:
      return field === FIELDS.ack
  }
}
