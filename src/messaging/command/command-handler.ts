import type { ErrorCode } from '../../wire/index.js'
import type { HandlerRegistration } from '../clients/handler-registration.js'
import type { PermitQueue } from '../flow/permit-queue.js'
import type { PendingCommand } from './pending-command.js'

/** A stream that receives commands. Its client is connected to this node or to another one. */
export interface CommandHandler {
  readonly context: string
  readonly clientId: string
  readonly streamId: string
  readonly componentName: string
  /** Of the client. */
  readonly tags: ReadonlyMap<string, string>
  /** The client was asked to reconnect, and will register again. */
  readonly isMoving: boolean
  /** Name of the node that it is connected to; undefined: this one. */
  readonly node: string | undefined
  readonly registrations: Iterable<HandlerRegistration>
  /** Commands for this handler wait here. All handlers of another node share one queue. */
  readonly queue: PermitQueue<PendingCommand>
  /** The caller of a delivered command does not wait for the answer any more. True: no answer will arrive. */
  drop(pending: PendingCommand): boolean
}

/** Where an answer comes from: the stream of a handler, or another node. */
export type HandlerAddress = Pick<CommandHandler, 'context' | 'streamId' | 'node'>

/** Is notified by a handler stream. */
export interface CommandHandlerListener<H extends CommandHandler = CommandHandler> {
  subscribed(handler: H, registration: HandlerRegistration): void
  unsubscribed(handler: H, registration: HandlerRegistration): void
  /** With a `CommandResponse`. */
  responded(from: HandlerAddress, response: Buffer): void
  closed(handler: H, reason: string): void
}

/** Also gets what another node reports about commands that were sent to its handlers. */
export interface RemoteCommandHandlerListener extends CommandHandlerListener {
  /** The connection behind this queue is lost, with all commands that were sent through it. */
  closed(from: Pick<CommandHandler, 'context' | 'queue'>, reason: string): void
  /** The handler left before it got this `Command`. */
  returned(from: HandlerAddress, command: Buffer): void
  failed(from: HandlerAddress, messageId: string, code: ErrorCode, message: string): void
}
