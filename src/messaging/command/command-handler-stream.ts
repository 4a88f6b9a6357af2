import { ServerError, wrapMessage } from '../../wire/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import { clientStreamId } from '../clients/client-stream-id.js'
import type { HandlerRegistration } from '../clients/handler-registration.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { PermitQueue } from '../flow/permit-queue.js'
import type { CommandHandler, CommandHandlerListener } from './command-handler.js'
import type { PendingCommand } from './pending-command.js'

/** command.proto, `CommandProviderInbound.command`. */
const COMMAND_FIELD = 2
const NOTHING = Buffer.alloc(0)
const DEFAULT_LOAD_FACTOR = 100
/** Commands that one stream may register. */
const COMMAND_REGISTRATIONS_MAX = 10_000

export interface CommandSubscriptionRequest {
  readonly command: string
  readonly clientId: string
  readonly componentName: string
  readonly loadFactor: number
}

export interface CommandHandlerStreamOptions {
  readonly context: string
  readonly out: OutboundStream
  readonly listener: CommandHandlerListener<CommandHandlerStream>
  readonly clients: ClientRegistry
  readonly waitingMax: number
  readonly randomId: () => string
}

/** One open stream of a command handler: its registrations, its permits, its queue. */
export class CommandHandlerStream implements CommandHandler {
  readonly context: string
  readonly node = undefined
  readonly queue: PermitQueue<PendingCommand>
  readonly #registrations = new Map<string, HandlerRegistration>()
  #clientId: string | undefined
  #streamId = ''
  #componentName: string | undefined
  #isClosed = false

  constructor(private readonly options: CommandHandlerStreamOptions) {
    this.context = options.context
    this.queue = new PermitQueue({ waitingMax: options.waitingMax, send: pending => this.#deliver(pending) })
  }

  /** Empty until the client has sent its id. */
  get clientId(): string {
    return this.#clientId ?? ''
  }

  /** Empty until the client has sent its id. */
  get streamId(): string {
    return this.#streamId
  }

  get componentName(): string {
    return this.#componentName ?? ''
  }

  get tags(): ReadonlyMap<string, string> {
    return this.options.clients.tagsOf(this.context, this.clientId)
  }

  get isMoving(): boolean {
    return this.options.clients.isMoving(this.clientId)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  get registrations(): Iterable<HandlerRegistration> {
    return this.#registrations.values()
  }

  handles(command: string): boolean {
    return this.#registrations.has(command)
  }

  subscribe({ command, clientId, componentName, loadFactor }: CommandSubscriptionRequest): void {
    if (this.#isClosed) return
    this.#identify(clientId)
    this.#componentName ??= componentName
    if (!this.#registrations.has(command)) this.#checkRegistrations(command)
    const registration: HandlerRegistration = {
      kind: 'command',
      context: this.context,
      name: command,
      clientId: this.clientId,
      clientStreamId: this.#streamId,
      componentName: this.componentName,
      loadFactor: loadFactor === 0 ? DEFAULT_LOAD_FACTOR : loadFactor
    }
    this.#registrations.set(command, registration)
    this.options.listener.subscribed(this, registration)
  }

  unsubscribe(command: string): void {
    const registration = this.#registrations.get(command)
    if (registration === undefined) return
    this.#registrations.delete(command)
    this.options.listener.unsubscribed(this, registration)
  }

  unsubscribeAll(): void {
    for (const command of [...this.#registrations.keys()]) this.unsubscribe(command)
  }

  addPermits(clientId: string, permits: number): void {
    if (this.#isClosed) return
    this.#identify(clientId)
    this.queue.addPermits(permits)
  }

  /** Takes a `CommandResponse`. */
  respond(response: Buffer): void {
    if (!this.#isClosed) this.options.listener.responded(this, response)
  }

  /** The protocol cannot cancel a command: the client completes it, and its answer is discarded. */
  drop(): boolean {
    return false
  }

  /** The transport has caught up. */
  resume(): void {
    if (!this.#isClosed) this.queue.resume()
  }

  /** The stream has ended: removes its registrations, gives waiting commands to other handlers, and fails the delivered ones. */
  close(reason: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.unsubscribeAll()
    this.options.listener.closed(this, reason)
  }

  /** Closes, and ends the call: normally, or with an error. */
  terminate(reason: string, error?: unknown): void {
    if (this.#isClosed) return
    this.close(reason)
    if (error === undefined) this.options.out.end()
    else this.options.out.fail(error)
  }

  /** Only the first client id counts. */
  #identify(clientId: string): void {
    if (this.#clientId !== undefined) return
    this.#clientId = clientId
    this.#streamId = clientStreamId(clientId, this.options.randomId())
  }

  #checkRegistrations(command: string): void {
    if (this.#registrations.size < COMMAND_REGISTRATIONS_MAX) return
    const message = `${this.clientId} already handles ${COMMAND_REGISTRATIONS_MAX} commands on this stream, which is the limit. ${command} is not registered.`
    throw new ServerError('AXONIQ-1900', message)
  }

  #deliver(pending: PendingCommand): boolean {
    pending.isDelivered = true
    const message = wrapMessage(COMMAND_FIELD, pending.command)
    pending.command = NOTHING
    return this.options.out.write(message)
  }
}
