import type { Clock } from '../../kernel/index.js'
import { AwaitedHandlers } from '../clients/awaited-handlers.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type { HandlerRegistration } from '../clients/handler-registration.js'
import type { CommandHandler, CommandHandlerListener } from './command-handler.js'
import type { CommandHandlerStream } from './command-handler-stream.js'
import { CommandRoutes } from './command-routes.js'
import type { PendingCommand } from './pending-command.js'
import { PendingCommands } from './pending-commands.js'

/** Offers the handlers that are connected to this node to another node, and so is notified of their changes. */
export type CommandOffer = Omit<CommandHandlerListener<CommandHandlerStream>, 'responded'>

/** The command handlers and pending commands of one context. */
export class CommandContext {
  /** Of clients that are connected here. */
  readonly streams = new Set<CommandHandlerStream>()
  /** Of clients that are connected to other nodes. */
  readonly remote = new Set<CommandHandler>()
  readonly offers = new Set<CommandOffer>()
  readonly pending = new PendingCommands()
  readonly routes: CommandRoutes
  readonly awaited: AwaitedHandlers<PendingCommand>

  constructor(
    readonly name: string,
    clients: ClientRegistry,
    clock: Clock,
    retry: (pending: PendingCommand, isLate: boolean) => void
  ) {
    this.routes = new CommandRoutes(name, clients)
    this.awaited = new AwaitedHandlers(clock, retry)
  }

  /** Wraps `listener` so that the offers, too, are notified by the streams of this node. */
  streamListener(listener: CommandHandlerListener): CommandHandlerListener<CommandHandlerStream> {
    return {
      subscribed: (stream, registration) => {
        listener.subscribed(stream, registration)
        for (const offer of this.offers) offer.subscribed(stream, registration)
      },
      unsubscribed: (stream, registration) => {
        // Offers first, or other nodes would choose this handler again for the commands that it returns.
        for (const offer of this.offers) offer.unsubscribed(stream, registration)
        listener.unsubscribed(stream, registration)
      },
      responded: (from, response) => listener.responded(from, response),
      closed: (stream, reason) => {
        this.streams.delete(stream)
        listener.closed(stream, reason)
        for (const offer of this.offers) offer.closed(stream, reason)
      }
    }
  }

  *registrations(): Iterable<HandlerRegistration> {
    for (const { registrations } of this.streams) yield* registrations
    for (const { registrations } of this.remote) yield* registrations
  }

  /** Also routes the commands that waited for a handler of this name. */
  added(handler: CommandHandler, { name, loadFactor }: HandlerRegistration): void {
    this.routes.add(name, handler, loadFactor)
    this.awaited.arrived(name)
  }

  /** Returns the waiting commands of a client that is leaving. They need another handler now, not only when its stream closes. */
  removed(handler: CommandHandler, { name }: HandlerRegistration): readonly PendingCommand[] {
    const wasLast = this.routes.remove(name, handler)
    if (wasLast && handler.isMoving) this.awaited.expect(name)
    return handler.queue.isPaused ? handler.queue.drain() : []
  }

  /** The caller does not wait for the answer any more. True: no answer will arrive. */
  takeBack(pending: PendingCommand): boolean {
    const { handler, isDelivered } = pending
    if (handler === undefined) return this.awaited.remove(pending)
    return isDelivered ? handler.drop(pending) : handler.queue.remove(pending)
  }

  /** See `CommandRouter.retireHandlers`. */
  retireHandlers(): void {
    for (const stream of this.streams) {
      for (const { name } of stream.registrations) {
        if (this.routes.retire(name, stream)) this.awaited.expect(name)
      }
    }
  }

  closeClient(clientId: string, reason: string, error: unknown): void {
    for (const stream of [...this.streams]) {
      if (stream.clientId === clientId && stream.streamId !== '') stream.terminate(reason, error)
    }
  }

  /** Ends all streams. Removes all registrations first, so that no stream that is about to end gets a command. */
  close(reason: string): void {
    const streams = [...this.streams]
    for (const stream of streams) stream.unsubscribeAll()
    for (const stream of streams) stream.terminate(reason)
    this.awaited.close()
  }
}
