import { isErrorCode } from '../../wire/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type { HandlerAddress } from '../command/command-handler.js'
import type { CommandRouter } from '../command/command-router.js'
import type { PendingCommand } from '../command/pending-command.js'
import { PermitQueue } from '../flow/permit-queue.js'
import {
  type FailureText,
  type HandlerText,
  type LinkRecord,
  RECORD_KINDS,
  type RegistrationText,
  type RemovalText,
  textOf
} from './link-records.js'
import type { RecordOutput } from './record-output.js'
import { type CommandLink, RemoteCommandHandler } from './remote-command-handler.js'

const NOTHING = Buffer.alloc(0)

export interface RemoteCommandHandlersOptions {
  readonly context: string
  readonly node: string
  readonly router: CommandRouter
  readonly clients: ClientRegistry
  readonly output: RecordOutput
  readonly waitingMax: number
}

/** Uses the command handlers of another node. */
export class RemoteCommandHandlers implements CommandLink, HandlerAddress {
  readonly context: string
  readonly node: string
  readonly streamId = ''
  readonly queue: PermitQueue<PendingCommand>
  readonly #handlers = new Map<number, RemoteCommandHandler>()

  constructor(private readonly options: RemoteCommandHandlersOptions) {
    this.context = options.context
    this.node = options.node
    this.queue = new PermitQueue({ waitingMax: options.waitingMax, send: pending => this.#give(pending) })
  }

  /** False: the record is not about a command handler. */
  receive(record: LinkRecord): boolean {
    const { router } = this.options
    switch (record.kind) {
      case RECORD_KINDS.commandAnswered:
        router.responded(this, record.body)
        return true
      case RECORD_KINDS.commandReturned:
        router.returned(this, record.body)
        return true
      case RECORD_KINDS.commandFailed: {
        const { id, code, message } = textOf<FailureText>(record)
        router.failed(this, id, isErrorCode(code) ? code : 'AXONIQ-0001', message)
        return true
      }
      default: {
        const handler = this.#handlers.get(record.handler)
        if (handler !== undefined) this.#changed(handler, record)
        return handler !== undefined
      }
    }
  }

  /** A handler that is new, or whose tags have changed. */
  describe(number: number, text: HandlerText): void {
    const { clients, router } = this.options
    const known = this.#handlers.get(number)
    const handler = new RemoteCommandHandler(number, text, this)
    clients.countTags(handler, 1)
    if (known === undefined) {
      this.#handlers.set(number, handler)
      router.context(this.context).remote.add(handler)
      return
    }
    clients.countTags(known, -1)
    known.tags = handler.tags
  }

  drop({ head }: PendingCommand): void {
    this.options.output.sendText(RECORD_KINDS.commandDropped, 0, head.messageIdentifier)
  }

  /** The connection is broken. The clients of the other node will register again, there or on a different node. */
  close(reason: string): void {
    for (const handler of [...this.#handlers.values()]) {
      handler.isMoving = true
      this.#forget(handler)
    }
    this.options.router.closed(this, reason)
  }

  #changed(handler: RemoteCommandHandler, record: LinkRecord): void {
    const { router } = this.options
    switch (record.kind) {
      case RECORD_KINDS.added: {
        const { name, loadFactor } = textOf<RegistrationText>(record)
        router.subscribed(handler, handler.add(name, loadFactor))
        break
      }
      case RECORD_KINDS.removed: {
        const { name, isMoving } = textOf<RemovalText>(record)
        handler.isMoving = isMoving
        const registration = handler.remove(name)
        if (registration !== undefined) router.unsubscribed(handler, registration)
        break
      }
      // The other node answers each command that the handler was given, or returns it.
      case RECORD_KINDS.gone:
        this.#forget(handler)
        break
    }
  }

  #forget(handler: RemoteCommandHandler): void {
    const { clients, router } = this.options
    for (const registration of [...handler.registrations]) {
      handler.remove(registration.name)
      router.unsubscribed(handler, registration)
    }
    this.#handlers.delete(handler.number)
    router.context(this.context).remote.delete(handler)
    clients.countTags(handler, -1)
  }

  #give(pending: PendingCommand): boolean {
    const { number } = pending.handler as RemoteCommandHandler
    const { command } = pending
    pending.isDelivered = true
    pending.command = NOTHING
    return this.options.output.send(RECORD_KINDS.command, number, command)
  }
}
