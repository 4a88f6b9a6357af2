import type { ErrorCode } from '../../wire/index.js'
import type { HandlerRegistration } from '../clients/handler-registration.js'
import type { CommandContext, CommandOffer } from '../command/command-context.js'
import type { CommandHandlerStream } from '../command/command-handler-stream.js'
import type { CommandRouter } from '../command/command-router.js'
import type { PendingCommand, RemoteCommandCaller } from '../command/pending-command.js'
import { type FailureText, RECORD_KINDS } from './link-records.js'
import type { OfferedStreams } from './offered-streams.js'

/** Lets another node use the command handlers of this node. */
export class OfferedCommandHandlers implements CommandOffer, RemoteCommandCaller {
  readonly #context: CommandContext

  constructor(
    context: string,
    private readonly router: CommandRouter,
    private readonly handlers: OfferedStreams
  ) {
    this.#context = router.context(context)
    for (const stream of this.#context.streams) {
      for (const registration of stream.registrations) this.subscribed(stream, registration)
    }
    this.#context.offers.add(this)
  }

  subscribed(stream: CommandHandlerStream, { name, loadFactor }: HandlerRegistration): void {
    this.handlers.added(stream, { name, loadFactor })
  }

  unsubscribed(stream: CommandHandlerStream, { name }: HandlerRegistration): void {
    this.handlers.removed(stream, name)
  }

  closed(stream: CommandHandlerStream, reason: string): void {
    this.handlers.closed(stream, reason)
  }

  /** `stream` is undefined if it has closed before the other node knew that. */
  take(stream: CommandHandlerStream | undefined, command: Buffer): void {
    if (stream === undefined) this.handlers.output.send(RECORD_KINDS.commandReturned, 0, command)
    else this.router.take(stream, command, this)
  }

  /** The caller on the other node has left. */
  drop(messageId: string): void {
    const pending = this.#context.pending.get(messageId)
    if (pending?.caller === this) this.router.abandon(pending)
  }

  answered(_pending: PendingCommand, response: Buffer): void {
    this.handlers.output.send(RECORD_KINDS.commandAnswered, 0, response)
  }

  returned({ command }: PendingCommand): void {
    this.handlers.output.send(RECORD_KINDS.commandReturned, 0, command)
  }

  failed({ head }: PendingCommand, code: ErrorCode, message: string): void {
    const failure = { id: head.messageIdentifier, code, message }
    this.handlers.output.sendJson<FailureText>(RECORD_KINDS.commandFailed, 0, failure)
  }

  /** This node is about to stop: its clients will register elsewhere. */
  withdraw(): void {
    for (const stream of this.#context.streams) {
      for (const registration of stream.registrations) this.unsubscribed(stream, registration)
    }
  }

  /** The connection is closed. The other node answers its callers itself, so waiting commands are not delivered any more. */
  close(): void {
    this.#context.offers.delete(this)
    for (const pending of this.#context.pending.where(({ caller }) => caller === this)) {
      this.router.abandon(pending)
    }
  }
}
