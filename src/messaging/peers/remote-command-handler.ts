import type { HandlerRegistration } from '../clients/handler-registration.js'
import type { CommandHandler } from '../command/command-handler.js'
import type { PendingCommand } from '../command/pending-command.js'
import type { PermitQueue } from '../flow/permit-queue.js'
import type { HandlerText } from './link-records.js'

const DEFAULT_LOAD_FACTOR = 100

/** The connection to another node, which all its command handlers share. */
export interface CommandLink {
  readonly context: string
  readonly node: string
  readonly queue: PermitQueue<PendingCommand>
  /** Tells the other node that the answer is no longer awaited. */
  drop(pending: PendingCommand): void
}

/** A command handler that is connected to another node. */
export class RemoteCommandHandler implements CommandHandler {
  readonly context: string
  readonly node: string
  readonly queue: PermitQueue<PendingCommand>
  readonly clientId: string
  readonly streamId: string
  readonly componentName: string
  tags: ReadonlyMap<string, string>
  isMoving = false
  readonly #registrations = new Map<string, HandlerRegistration>()

  constructor(
    /** Identifies the handler in the records of this connection. */
    readonly number: number,
    { clientId, streamId, componentName, tags }: HandlerText,
    private readonly link: CommandLink
  ) {
    this.context = link.context
    this.node = link.node
    this.queue = link.queue
    this.clientId = clientId
    this.streamId = streamId
    this.componentName = componentName
    this.tags = new Map(Object.entries(tags))
  }

  get registrations(): Iterable<HandlerRegistration> {
    return this.#registrations.values()
  }

  add(name: string, loadFactor = DEFAULT_LOAD_FACTOR): HandlerRegistration {
    const registration: HandlerRegistration = {
      kind: 'command',
      context: this.context,
      name,
      clientId: this.clientId,
      clientStreamId: this.streamId,
      componentName: this.componentName,
      loadFactor
    }
    this.#registrations.set(name, registration)
    return registration
  }

  remove(name: string): HandlerRegistration | undefined {
    const registration = this.#registrations.get(name)
    this.#registrations.delete(name)
    return registration
  }

  /** The other node removes the command from the queue, or discards the answer. */
  drop(pending: PendingCommand): boolean {
    this.link.drop(pending)
    return true
  }
}
