import { InFlightMap, retainableSlice } from '../../kernel/index.js'
import {
  isRejection,
  type ScannedCommand,
  scanCommand,
  scanRequestMetaData,
  scanResponse,
  wrappedSize
} from '../../wire/index.js'
import type { ContextCloseReason } from '../context-close-reason.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import type { PermitQueue } from '../flow/permit-queue.js'
import {
  encodeErrorResponse,
  limitExceededFailure,
  type MessageFailure,
  queueFullFailure
} from '../handlers/error-response.js'
import type { HandlerRegistration } from '../handlers/handler.js'
import { HandlerWaitQueue } from '../handlers/handler-wait-queue.js'
import { oversizeFailure, readCommand } from '../handlers/message-checks.js'
import { PerContextRouter } from '../handlers/per-context-router.js'
import { MESSAGE_BYTES, type RouterState } from '../handlers/router-state.js'
import { COMMAND_FIELD, CommandHandlerStream } from './command-handler-stream.js'
import { CommandRoutes } from './command-routes.js'
import {
  type CommandCallback,
  type CommandCaller,
  type CommandHandler,
  PendingCommand,
  type RemoteCommandCaller
} from './pending-command.js'

/** Tells the event store that a handler on this node is about to receive a command, and may read the entity that its routing key names. */
export type Prefetch = (context: string, routingKey: string) => void

/** With more commands in progress, the node has other work while a handler waits, and prefetching would only add to it. */
const PREFETCH_IN_PROGRESS_MAX = 8

/** Routes the commands of one context, and tracks each command from its arrival until its response. */
export class CommandContextRouter extends PerContextRouter<CommandHandler, CommandHandlerStream> {
  /** The commands in progress by message id, in arrival order. */
  readonly pending = new InFlightMap<string, PendingCommand>()
  readonly routes: CommandRoutes
  readonly awaited: HandlerWaitQueue<PendingCommand>
  /** The commands of lost handlers, with the next one last, and the new commands that wait behind them. */
  readonly #toReroute: PendingCommand[] = []
  readonly #toRoute: PendingCommand[] = []
  readonly #routeBacklog: () => void

  constructor(
    name: string,
    readonly shared: RouterState,
    private readonly prefetch?: Prefetch
  ) {
    super(name)
    this.routes = new CommandRoutes(name, shared.clients)
    this.#routeBacklog = shared.scheduler.job(name, () => this.#routeNext())
    this.awaited = new HandlerWaitQueue(shared.clock, (pending, isLate) => {
      if (isLate) this.#failUnhandled(pending)
      else this.#route(pending)
    })
  }

  /**
   * Routes a `Command` from a local client. `reply` receives exactly one `CommandResponse`, possibly before this method returns. Returns the
   * pending command for use with `abandon`, or undefined if it has already failed. Throws if `readCommand` or `ShutdownGate` rejects it.
   */
  dispatch(command: Buffer, reply: CommandCallback): PendingCommand | undefined {
    const pending = this.#receive(readCommand(command), command, reply)
    this.shared.admission.checkMessage(this.name, pending.head.clientId, () => scanRequestMetaData(command))
    this.shared.stats.received(this.name)
    return this.#admit(pending) && this.#routeInOrder(pending) ? pending : undefined
  }

  /** Queues a command for the local handler that another node has selected. Only that node may reroute the command. */
  accept(handler: CommandHandlerStream, command: Buffer, caller: RemoteCommandCaller): void {
    const pending = this.#receive(scanCommand(command), command, caller)
    if (!handler.handles(pending.head.name)) caller.returned(pending)
    else if (this.#admit(pending)) this.#offer(pending, handler)
  }

  /** Drops a command that has not been delivered yet. A delivered command keeps running, but its response is discarded. */
  abandon(pending: PendingCommand): void {
    pending.isAbandoned = true
    if (this.#recall(pending)) this.#remove(pending)
  }

  /** Forwards a `CommandResponse` to the caller. A response is accepted from any stream, because a reconnecting client has two streams. */
  responded(from: Pick<CommandHandler, 'streamId'>, response: Buffer): void {
    const { clock, log, stats } = this.shared
    const { requestIdentifier, isError } = scanResponse(response)
    const pending = this.pending.get(requestIdentifier)
    if (pending === undefined || !pending.isDelivered) {
      stats.lateResponses++
      log.debug({ requestIdentifier, clientStreamId: from.streamId }, 'discarded a late command response')
      return
    }
    this.#remove(pending)
    const { caller, handler, head } = pending
    if (typeof caller !== 'function') {
      if (!pending.isAbandoned) caller.responded(response)
      return
    }
    const durationMs = clock.monotonicMs() - pending.receivedAtMs
    const timer = stats.timers.record(this.name, head.name, head.clientId, handler!.clientId, durationMs)
    stats.responded(this.name, durationMs)
    const isFault = isError && !isRejection(response)
    if (isFault) stats.handlerErrors++
    if (isFault && timer !== undefined) timer.errors++
    if (!pending.isAbandoned) caller(response)
  }

  responseRefused(_from: CommandHandlerStream, requestId: string, failure: MessageFailure): void {
    const pending = this.pending.get(requestId)
    if (pending?.isDelivered) this.#fail(pending, failure)
  }

  /** Reroutes a `Command` that `node` has sent back. This happens when the selected handler goes away before receiving the command. */
  returned(node: string, command: Buffer): void {
    const pending = this.pending.get(scanCommand(command).messageIdentifier)
    if (pending === undefined || pending.handler?.node !== node) return
    pending.command = command
    pending.isDelivered = false
    this.#reroute(pending)
  }

  /** Fails a command for which `node` has reported an error. */
  failed(node: string, messageId: string, failure: MessageFailure): void {
    const pending = this.pending.get(messageId)
    if (pending !== undefined && pending.handler?.node === node) this.#fail(pending, failure)
  }

  /** Handles the loss of a stream or a peer link: reroutes the queued commands in order, then fails the delivered commands. */
  closeQueue(queue: PermitQueue<PendingCommand>, reason: string): void {
    this.#rerouteAll(queue)
    for (const pending of [...this.pending.values()].filter(({ handler }) => handler?.queue === queue)) {
      const message = `The connection to handler ${pending.handler?.clientId} was lost (${reason}). The handler may or may not have handled ${pending.head.name}.`
      this.#fail(pending, { code: 'AXONIQ-4001', message })
    }
  }

  expire(): void {
    const { timeoutMs } = this.shared.options
    const cutoffMs = this.shared.clock.monotonicMs() - timeoutMs
    for (const pending of this.pending.values()) {
      if (pending.receivedAtMs > cutoffMs) return
      this.#recall(pending)
      const message = `Command ${pending.head.name} timed out: no response from ${pending.handler?.clientId} within ${timeoutMs} ms.`
      this.#fail(pending, { code: 'AXONIQ-4002', message })
    }
  }

  override close(end: ContextCloseReason): void {
    super.close(end)
    this.awaited.close()
  }

  protected createStream(out: OutboundStream): CommandHandlerStream {
    return new CommandHandlerStream(this, out, this.shared.options.waitingMax, ({ head }) => this.#sent(head))
  }

  protected addRoute(handler: CommandHandler, registration: HandlerRegistration): void {
    this.shared.handlers.handlerAdded(registration)
    this.routes.add(registration.name, handler, registration.loadFactor)
    this.awaited.handlerRegistered(registration.name)
  }

  protected rerouteQueued({ queue }: CommandHandler): void {
    this.#rerouteAll(queue)
  }

  protected releaseMessages({ queue }: CommandHandlerStream, reason: string, onReleased: () => void): void {
    this.closeQueue(queue, reason)
    onReleased()
  }

  #sent({ routingKey, messageIdentifier }: ScannedCommand): void {
    if (this.shared.inProgress <= PREFETCH_IN_PROGRESS_MAX && routingKey !== messageIdentifier)
      this.prefetch?.(this.name, routingKey)
  }

  #receive(head: ScannedCommand, command: Buffer, caller: CommandCaller): PendingCommand {
    return new PendingCommand(head, command, caller, this.shared.clock.monotonicMs())
  }

  /** Starts tracking a command. Returns false, after sending an error to the caller, if a limit is reached or the id is in use. */
  #admit(pending: PendingCommand): boolean {
    const { head, command } = pending
    const failure =
      oversizeFailure(
        head.name,
        wrappedSize(COMMAND_FIELD, command.length),
        this.shared.options.messageBytesMax
      ) ?? this.shared.checkLimits(head.name, this.name, this.pending.size)
    if (failure !== undefined) return this.#sendError(pending, failure)
    if (this.pending.has(head.messageIdentifier)) {
      const message = `A command with id ${head.messageIdentifier} is already in progress. Use a unique id for each command.`
      return this.#sendError(pending, { code: 'AXONIQ-4005', message })
    }
    this.pending.set(head.messageIdentifier, pending)
    this.shared.inProgress++
    return true
  }

  /** Charges a command to `handler`. Returns false, after failing the command, if the handler has used up its share of memory. */
  #charge(pending: PendingCommand, handler: CommandHandler | undefined): boolean {
    const { name, messageIdentifier, routingKey, clientId, componentName } = pending.head
    // These strings are all that remains of a command once it has been delivered.
    const characters =
      name.length + messageIdentifier.length + routingKey.length + clientId.length + componentName.length
    const bytes = MESSAGE_BYTES + 2 * characters + pending.command.length
    pending.memory?.close()
    const memory = handler?.reserve() ?? this.reserve()
    pending.memory = memory
    return memory.tryCharge(bytes) || this.#fail(pending, limitExceededFailure(memory.refuse(bytes)))
  }

  /** Selects a handler, or holds the command until an expected handler registers. If neither is possible, fails it and returns false. */
  #route(pending: PendingCommand): boolean {
    const { head, command } = pending
    const handler = this.routes.select(head, command)
    if (handler !== undefined) return this.#offer(pending, handler)
    const retired = this.routes.retired(head.name)
    if (
      retired !== undefined &&
      this.shared.admission.isNeeded(head.clientId, () => scanRequestMetaData(command))
    ) {
      return this.#offer(pending, retired)
    }
    pending.command = retainableSlice(command)
    if (!this.#charge(pending, undefined)) return false
    return this.awaited.hold(head.name, pending) || this.#failUnhandled(pending)
  }

  #offer(pending: PendingCommand, handler: CommandHandler): boolean {
    pending.handler = handler
    if (!this.#charge(pending, handler)) return false
    const outcome = handler.queue.offer(pending, pending.head.priority)
    if (outcome === 'queued') {
      pending.command = retainableSlice(pending.command)
      pending.memory?.onEvict(reason => this.#evict(pending, reason))
    }
    return outcome !== 'rejected' || this.#fail(pending, queueFullFailure(pending.head.name, handler))
  }

  /** Reroutes the commands of a queue in order. That may take several ticks, because selecting among thousands of handlers is slow. */
  #rerouteAll(queue: PermitQueue<PendingCommand>): void {
    const queued = queue.drain()
    for (const pending of queued.reverse()) {
      pending.handler = undefined
      this.#toReroute.push(pending)
    }
    if (queued.length > 0) this.#routeBacklog()
  }

  /** Routes a new command, unless older ones are still to be rerouted. It must not overtake one that has the same routing key. */
  #routeInOrder(pending: PendingCommand): boolean {
    if (this.#toReroute.length + this.#toRoute.length === 0) return this.#route(pending)
    pending.command = retainableSlice(pending.command)
    if (!this.#charge(pending, undefined)) return false
    this.#toRoute.push(pending)
    return true
  }

  #routeNext(): boolean {
    const isRerouted = this.#toReroute.length > 0
    const pending = this.#toReroute.pop() ?? this.#toRoute.shift()
    if (pending === undefined) return false
    if (this.pending.get(pending.head.messageIdentifier) !== pending) return true
    if (isRerouted) this.#reroute(pending)
    else if (pending.isAbandoned) this.#remove(pending)
    else this.#route(pending)
    return true
  }

  /** Reroutes a command whose handler has gone away. A command that another node forwarded is sent back to that node for rerouting. */
  #reroute(pending: PendingCommand): void {
    if (typeof pending.caller !== 'function') {
      if (this.#remove(pending) && !pending.isAbandoned) pending.caller.returned(pending)
    } else if (pending.isAbandoned) this.#remove(pending)
    else {
      pending.handler = undefined
      this.shared.stats.rerouted++
      this.#route(pending)
    }
  }

  /** Fails a queued command to free its memory. A delivered command is spared, because it holds almost none and may already be running. */
  #evict(pending: PendingCommand, reason: string): void {
    if (pending.isDelivered) return
    this.#recall(pending)
    this.#fail(pending, limitExceededFailure(reason))
  }

  /** Removes a command from its queue, or tries to cancel it if it has been delivered. Returns true if no response will arrive. */
  #recall(pending: PendingCommand): boolean {
    const { handler, isDelivered } = pending
    if (handler === undefined) return this.awaited.remove(pending)
    return isDelivered ? handler.cancel(pending) : handler.queue.remove(pending)
  }

  /** Fails a command that has no handler. Clients do not retry after AXONIQ-4000, so a stopping node responds with AXONIQ-4003. */
  #failUnhandled(pending: PendingCommand): false {
    const { name } = pending.head
    if (!this.shared.admission.isClosed)
      return this.#fail(pending, { code: 'AXONIQ-4000', message: `No Handler for command: ${name}` })
    const message = `The node is stopping and has no handler left for ${name}. Send the command to another node.`
    return this.#fail(pending, { code: 'AXONIQ-4003', message })
  }

  #fail(pending: PendingCommand, failure: MessageFailure): false {
    return this.#remove(pending) && this.#sendError(pending, failure)
  }

  /** Stops tracking a command. Returns false if it was no longer in progress. */
  #remove(pending: PendingCommand): boolean {
    const id = pending.head.messageIdentifier
    if (this.pending.get(id) !== pending) return false
    this.pending.delete(id)
    this.shared.inProgress--
    pending.memory?.close()
    return true
  }

  #sendError(pending: PendingCommand, failure: MessageFailure): false {
    const { caller, head, isAbandoned } = pending
    if (typeof caller === 'function') {
      this.shared.stats.failed(this.name, 'command', head.name, failure)
      if (!isAbandoned) caller(encodeErrorResponse(this.shared.randomId(), head.messageIdentifier, failure))
    } else if (!isAbandoned) caller.failed(pending, failure)
    return false
  }
}
