import { wrapMessage } from '../../wire/index.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { PermitQueue } from '../flow/permit-queue.js'
import { HandlerStream, type StreamOwner } from '../handlers/handler-stream.js'
import type { CommandHandler, PendingCommand } from './pending-command.js'

/** Field number of `CommandProviderInbound.command` in command.proto. */
export const COMMAND_FIELD = 2

/** The open stream of a command handler that is connected to this node. */
export class CommandHandlerStream extends HandlerStream implements CommandHandler {
  readonly queue: PermitQueue<PendingCommand>

  constructor(
    protected readonly owner: StreamOwner<CommandHandlerStream>,
    out: OutboundStream,
    waitingMax: number,
    onSent: (pending: PendingCommand) => void
  ) {
    super(out)
    this.queue = new PermitQueue({
      waitingMax,
      send: pending => {
        this.sentSinceResponse++
        const isWritable = out.write(wrapMessage(COMMAND_FIELD, pending.deliver()))
        onSent(pending)
        return isWritable
      }
    })
  }

  /** Returns false: the client protocol cannot cancel a command, so the client completes it and the response is discarded. */
  cancel(): boolean {
    return false
  }
}
