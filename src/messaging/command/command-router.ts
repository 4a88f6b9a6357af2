import type { Clock, Logger, Timer } from '../../kernel/index.js'
import { keepable } from '../../wire/http2/index.js'
import { type ErrorCode, scanCommand, scanRequestMetaData, scanResponse } from '../../wire/index.js'
import type { Admission } from '../admission.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type {
  HandlerDirectory,
  HandlerListener,
  HandlerRegistration
} from '../clients/handler-registration.js'
import type { ContextEnd } from '../context-end.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { CommandContext } from './command-context.js'
import type { CommandHandler, HandlerAddress, RemoteCommandHandlerListener } from './command-handler.js'
import { CommandHandlerStream } from './command-handler-stream.js'
import { CommandStats } from './command-stats.js'
import { type CommandLimits, CommandsInProgress } from './commands-in-progress.js'
import {
  type CommandReply,
  newPendingCommand,
  type PendingCommand,
  type RemoteCommandCaller
} from './pending-command.js'

export interface CommandRouterOptions extends CommandLimits {
  /** Age at which an unanswered command fails; checked at every scan. */
  readonly timeoutMs: number
  readonly scanIntervalMs: number
  /** Commands that wait for one handler stream, see PermitQueue. */
  readonly waitingMax: number
}

export interface CommandRouterPorts {
  readonly clock: Clock
  readonly log: Logger
  readonly randomId: () => string
  readonly clients: ClientRegistry
  readonly handlers: HandlerListener
  readonly admission: Admission
}

/** Forwards commands to their handlers and answers to their callers, byte for byte as received. */
export class CommandRouter implements HandlerDirectory, RemoteCommandHandlerListener {
  readonly stats: CommandStats
  readonly #contexts = new Map<string, CommandContext>()
  readonly #scan: Timer
  readonly #active: CommandsInProgress

  constructor(
    private readonly options: CommandRouterOptions,
    private readonly ports: CommandRouterPorts
  ) {
    this.stats = new CommandStats(ports.clock)
    this.#active = new CommandsInProgress(options, {
      stats: this.stats,
      randomId: ports.randomId,
      find: context => this.#contexts.get(context)
    })
    this.#scan = ports.clock.every(options.scanIntervalMs, () => this.#giveUpOld())
  }

  /** Commands not answered yet. */
  get inProgress(): number {
    return this.#active.size
  }

  get heldBytes(): number {
    return this.#active.held.bytes
  }

  /**
   * Routes a `Command`. `reply` gets exactly one `CommandResponse`, perhaps before this returns. Returns the command, which can be
   * abandoned; undefined if it was refused. Throws when the node is stopping and accepts no more commands.
   */
  dispatch(context: string, command: Buffer, reply: CommandReply): PendingCommand | undefined {
    const head = scanCommand(command)
    const state = this.context(context)
    this.ports.admission.checkMessage(context, head.clientId, () => scanRequestMetaData(command))
    this.stats.received(context)
    const receivedAtMs = this.ports.clock.monotonicMs()
    const pending = newPendingCommand({ context, head, command, caller: reply, receivedAtMs })
    return this.#active.admit(state, pending) && this.#route(state, pending) ? pending : undefined
  }

  /** Takes a `Command` that another node has sent to this handler. It is never given to a different one here. */
  take(handler: CommandHandlerStream, command: Buffer, caller: RemoteCommandCaller): void {
    const receivedAtMs = this.ports.clock.monotonicMs()
    const { context } = handler
    const pending = newPendingCommand({
      context,
      head: scanCommand(command),
      command,
      caller,
      receivedAtMs
    })
    if (!handler.handles(pending.head.name)) caller.returned(pending)
    else if (this.#active.admit(this.context(context), pending)) this.#offer(pending, handler)
  }

  /** The caller has left. A waiting command is dropped; a delivered one continues, and its answer is discarded. */
  abandon(pending: PendingCommand): void {
    pending.isAbandoned = true
    if (this.#contexts.get(pending.context)?.takeBack(pending) === true) this.#active.forget(pending)
  }

  /** Opens a stream of a handler. The client sends its id in its first message. */
  openHandlerStream(context: string, out: OutboundStream): CommandHandlerStream {
    this.ports.admission.check(context)
    const state = this.context(context)
    const { clients, randomId } = this.ports
    const { waitingMax } = this.options
    const listener = state.streamListener(this)
    const stream = new CommandHandlerStream({ context, out, listener, clients, waitingMax, randomId })
    state.streams.add(stream)
    return stream
  }

  /** Streams of clients that are connected here and have sent their id. */
  *handlers(): Iterable<CommandHandlerStream> {
    for (const { streams } of this.#contexts.values()) {
      for (const stream of streams) if (stream.streamId !== '') yield stream
    }
  }

  /** The same, and the handlers that are connected to other nodes. */
  *allHandlers(): Iterable<CommandHandler> {
    yield* this.handlers()
    for (const { remote } of this.#contexts.values()) yield* remote
  }

  contexts(): Iterable<CommandContext> {
    return this.#contexts.values()
  }

  registrations(context: string): Iterable<HandlerRegistration> {
    return this.#contexts.get(context)?.registrations() ?? []
  }

  /** This node is about to stop: its handlers get only commands that work in progress needs. All others go to other nodes. */
  retireHandlers(): void {
    for (const state of this.#contexts.values()) state.retireHandlers()
  }

  /** Ends all streams of a client, as if it had disconnected. */
  closeClient(context: string, clientId: string, reason: string, error: unknown): void {
    this.#contexts.get(context)?.closeClient(clientId, reason, error)
  }

  /** Ends all streams of a context and answers its pending commands with errors. */
  closeContext(context: string, { reason }: ContextEnd): void {
    const state = this.#contexts.get(context)
    if (state === undefined) return
    state.close(reason)
    this.#contexts.delete(context)
    this.stats.removeContext(context)
  }

  stop(): void {
    this.ports.admission.close()
    this.#scan.cancel()
    for (const state of this.#contexts.values()) state.close('server stopped')
  }

  context(name: string): CommandContext {
    const found = this.#contexts.get(name)
    if (found !== undefined) return found
    const { clients, clock } = this.ports
    const created = new CommandContext(name, clients, clock, (pending, isLate) => {
      if (isLate) this.#failUnhandled(pending)
      else this.#route(created, pending)
    })
    this.#contexts.set(name, created)
    return created
  }

  subscribed(handler: CommandHandler, registration: HandlerRegistration): void {
    this.ports.handlers.handlerAdded(registration)
    this.#contexts.get(handler.context)?.added(handler, registration)
  }

  unsubscribed(handler: CommandHandler, registration: HandlerRegistration): void {
    this.ports.handlers.handlerRemoved(registration)
    const state = this.#contexts.get(handler.context)
    for (const pending of state?.removed(handler, registration) ?? []) this.#chooseAnew(state!, pending)
  }

  responded(from: HandlerAddress, response: Buffer): void {
    const { requestIdentifier, isError } = scanResponse(response)
    const pending = this.#contexts.get(from.context)?.pending.get(requestIdentifier)
    // The answer may come from another stream than the command went to: a client that reconnects uses either of its streams.
    if (pending === undefined || !pending.isDelivered) {
      this.stats.lateResponses++
      this.ports.log.debug(
        { requestIdentifier, clientStreamId: from.streamId },
        'answer to a command that is no longer awaited'
      )
      return
    }
    if (!this.#active.forget(pending)) return
    const { caller, handler } = pending
    if (typeof caller === 'function') {
      const durationMs = this.ports.clock.monotonicMs() - pending.receivedAtMs
      this.stats.answered(pending, handler!.clientId, durationMs, isError)
      if (!pending.isAbandoned) caller(response)
    } else if (!pending.isAbandoned) caller.answered(pending, response)
  }

  /** First gives the waiting commands to other handlers, in order, then fails the delivered ones. */
  closed({ context, queue }: Pick<CommandHandler, 'context' | 'queue'>, reason: string): void {
    const state = this.#contexts.get(context)
    if (state === undefined) return
    for (const pending of queue.drain()) this.#chooseAnew(state, pending)
    for (const pending of state.pending.where(({ handler }) => handler?.queue === queue)) {
      const message = `The connection to the handler ${pending.handler?.clientId} was lost (${reason}). It may have handled ${pending.head.name}.`
      this.#active.fail(pending, 'AXONIQ-4001', message)
    }
  }

  returned({ context, node }: HandlerAddress, command: Buffer): void {
    const state = this.#contexts.get(context)
    const pending = state?.pending.get(scanCommand(command).messageIdentifier)
    if (state === undefined || pending === undefined || pending.handler?.node !== node) return
    pending.command = command
    pending.isDelivered = false
    this.#chooseAnew(state, pending)
  }

  failed({ context, node }: HandlerAddress, messageId: string, code: ErrorCode, message: string): void {
    const pending = this.#contexts.get(context)?.pending.get(messageId)
    if (pending !== undefined && pending.handler?.node === node) this.#active.fail(pending, code, message)
  }

  /** False: no handler can take the command, and the caller got an error. */
  #route(state: CommandContext, pending: PendingCommand): boolean {
    const { head, command } = pending
    const handler = state.routes.select(head, command)
    if (handler !== undefined) return this.#offer(pending, handler)
    const retired = state.routes.retired(head.name)
    if (retired !== undefined && this.#isNeeded(pending)) return this.#offer(pending, retired)
    pending.command = keepable(command)
    return state.awaited.hold(head.name, pending) || this.#failUnhandled(pending)
  }

  #offer(pending: PendingCommand, handler: CommandHandler): boolean {
    const { head } = pending
    pending.handler = handler
    const outcome = handler.queue.offer(pending, head.priority)
    if (outcome === 'queued') pending.command = keepable(pending.command)
    if (outcome !== 'refused') return true
    const message = `${handler.queue.waiting} commands wait for ${handler.clientId}, which is the limit. Send ${head.name} again later.`
    return this.#active.fail(pending, 'AXONIQ-1900', message)
  }

  /** The handler left before it got the command. If another node sent the command, that node chooses the next handler. */
  #chooseAnew(state: CommandContext, pending: PendingCommand): void {
    if (typeof pending.caller !== 'function') {
      if (this.#active.forget(pending) && !pending.isAbandoned) pending.caller.returned(pending)
    } else if (pending.isAbandoned) this.#active.forget(pending)
    else {
      pending.handler = undefined
      this.stats.rerouted++
      this.#route(state, pending)
    }
  }

  #isNeeded({ head, command }: PendingCommand): boolean {
    return this.ports.admission.isNeeded(head.clientId, () => scanRequestMetaData(command))
  }

  /** Clients do not retry after "no handler" (AXONIQ-4000). A stopping node answers AXONIQ-4003, after which they may retry. */
  #failUnhandled(pending: PendingCommand): false {
    const { name } = pending.head
    if (!this.ports.admission.isClosed)
      return this.#active.fail(pending, 'AXONIQ-4000', `No Handler for command: ${name}`)
    const message = `The node is stopping and has no handler left for ${name}. Send the command to another node.`
    return this.#active.fail(pending, 'AXONIQ-4003', message)
  }

  #giveUpOld(): void {
    const receivedUntilMs = this.ports.clock.monotonicMs() - this.options.timeoutMs
    for (const state of this.#contexts.values()) {
      for (const pending of state.pending.receivedUntil(receivedUntilMs)) {
        state.takeBack(pending)
        const message = `${pending.head.name} was not answered by ${pending.handler?.clientId} in ${this.options.timeoutMs} ms.`
        this.#active.fail(pending, 'AXONIQ-4002', message)
      }
    }
  }
}
