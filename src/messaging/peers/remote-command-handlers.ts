import type { CommandContextRouter } from '../command/command-context-router.js'
import type { CommandHandler, PendingCommand } from '../command/pending-command.js'
import { PermitQueue } from '../flow/permit-queue.js'
import { type HandlerJson, type LinkRecord, parseFailure, RECORD_KINDS } from './link-records.js'
import { RemoteHandler, RemoteHandlerSet, type RemoteLink } from './remote-handler-set.js'

/** Command responses from another node do not identify their handler stream. */
const UNKNOWN_STREAM = { streamId: '' }

/** Sends commands to the handlers on another node, and processes the link records that come back. */
export class RemoteCommandHandlers extends RemoteHandlerSet<RemoteCommandHandler> {
  readonly queue: PermitQueue<PendingCommand>

  constructor(
    readonly context: CommandContextRouter,
    readonly link: RemoteLink
  ) {
    super()
    this.queue = new PermitQueue({ waitingMax: link.waitingMax, send: pending => this.#send(pending) })
  }

  /** Processes a record. Returns false if it is not about a command or a command handler. */
  receive(record: LinkRecord): boolean {
    switch (record.kind) {
      case RECORD_KINDS.commandResponse:
        this.context.responded(UNKNOWN_STREAM, record.body)
        return true
      case RECORD_KINDS.commandReturned:
        this.context.returned(this.link.node, record.body)
        return true
      case RECORD_KINDS.commandFailed: {
        const failure = parseFailure(record)
        this.context.failed(this.link.node, failure.id, failure)
        return true
      }
    }
    const handler = this.handlers.get(record.handler)
    if (handler === undefined) return false
    if (record.kind === RECORD_KINDS.handlerClosed) {
      // Commands in flight need no cleanup: the other node either completes each command or sends it back.
      this.detach(handler)
      this.handlers.delete(handler.number)
    } else this.updateRegistrations(handler, record)
    return true
  }

  /** Handles the loss of the link, in steps: reroutes the queued commands and fails those that were sent. */
  *close(reason: string): Iterable<void> {
    yield* this.detachAll()
    this.context.closeQueue(this.queue, reason)
  }

  protected createHandler(number: number, description: HandlerJson): RemoteCommandHandler {
    return new RemoteCommandHandler(number, description, this)
  }

  #send(pending: PendingCommand): boolean {
    const { number } = pending.handler as RemoteCommandHandler
    return this.link.output.send(RECORD_KINDS.command, number, pending.deliver())
  }
}

class RemoteCommandHandler extends RemoteHandler<PendingCommand> implements CommandHandler {
  /** Always succeeds: the other node removes the command from its queue or discards the response. */
  cancel({ head }: PendingCommand): boolean {
    this.set.link.output.sendText(RECORD_KINDS.commandAbandoned, 0, head.messageIdentifier)
    return true
  }
}
