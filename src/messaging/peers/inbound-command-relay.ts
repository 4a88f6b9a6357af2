import type { CommandContextRouter } from '../command/command-context-router.js'
import { CommandHandlerStream } from '../command/command-handler-stream.js'
import type { PendingCommand, RemoteCommandCaller } from '../command/pending-command.js'
import type { MessageFailure } from '../handlers/error-response.js'
import { type FailureJson, RECORD_KINDS } from './link-records.js'
import type { StreamAdvertiser } from './stream-advertiser.js'

/** Passes the commands of another node to local handlers, and sends the outcomes back. */
export class InboundCommandRelay implements RemoteCommandCaller {
  constructor(
    private readonly context: CommandContextRouter,
    private readonly streams: StreamAdvertiser
  ) {
    context.observers.add(streams)
  }

  /** Queues a `Command` for the stream with this number. If that stream has already closed, sends the command back to the other node. */
  receive(number: number, command: Buffer): void {
    const stream = this.streams.find(number)
    if (stream instanceof CommandHandlerStream) this.context.accept(stream, command, this)
    else this.streams.output.send(RECORD_KINDS.commandReturned, 0, command)
  }

  /** Abandons a command whose caller on the other node has gone away. */
  abandon(messageId: string): void {
    const pending = this.context.pending.get(messageId)
    if (pending?.caller === this) this.context.abandon(pending)
  }

  responded(response: Buffer): void {
    this.streams.output.send(RECORD_KINDS.commandResponse, 0, response)
  }

  returned({ command }: PendingCommand): void {
    this.streams.output.send(RECORD_KINDS.commandReturned, 0, command)
  }

  failed({ head }: PendingCommand, { code, message }: MessageFailure): void {
    const failure: FailureJson = { id: head.messageIdentifier, code, message }
    this.streams.output.sendJson(RECORD_KINDS.commandFailed, 0, failure)
  }

  /** Abandons all commands from the other node after the link has closed. The other node reports the errors to the callers. */
  close(): void {
    this.context.observers.delete(this.streams)
    for (const { head } of this.context.pending.values()) this.abandon(head.messageIdentifier)
  }
}
