import { isErrorCode } from '../../wire/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import { PermitQueue } from '../flow/permit-queue.js'
import { HandlerTarget } from '../query/handler-target.js'
import type { QueryContext } from '../query/query-context.js'
import type { QueuedInstruction } from '../query/query-handler.js'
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
import { type QueryLink, RemoteQueryHandler } from './remote-query-handler.js'

export interface RemoteQueryHandlersOptions {
  readonly node: string
  readonly context: string
  readonly queries: QueryContext
  readonly clients: ClientRegistry
  readonly output: RecordOutput
  readonly waitingMax: number
  /** Called when the other node does not read its messages. */
  overrun(): void
}

/** Uses the query handlers of another node. */
export class RemoteQueryHandlers implements QueryLink {
  readonly context: string
  readonly node: string
  readonly queue: PermitQueue<QueuedInstruction>
  readonly #handlers = new Map<number, RemoteQueryHandler>()

  constructor(private readonly options: RemoteQueryHandlersOptions) {
    this.context = options.context
    this.node = options.node
    this.queue = new PermitQueue<QueuedInstruction>({
      waitingMax: options.waitingMax,
      isObsolete: instruction => instruction.isObsolete(),
      // Without its cancellation, a query would stay on the other node forever. At most one such instruction waits per delivered query.
      isIndispensable: instruction => !(instruction instanceof HandlerTarget),
      send: instruction => this.#give(instruction)
    })
  }

  receive(record: LinkRecord): void {
    const { queries } = this.options
    if (record.kind === RECORD_KINDS.subscriptionEnded) {
      const { id, code, message } = failureOf(record)
      queries.subscriptions.end(id, code, message)
      return
    }
    const handler = this.#handlers.get(record.handler)
    if (handler !== undefined) this.#received(handler, record)
  }

  /** A handler that is new, or whose tags have changed. */
  describe(number: number, text: HandlerText): void {
    const { clients } = this.options
    const known = this.#handlers.get(number)
    const handler = new RemoteQueryHandler(number, text, this)
    clients.countTags(handler, 1)
    if (known === undefined) this.#handlers.set(number, handler)
    else {
      clients.countTags(known, -1)
      known.tags = handler.tags
    }
  }

  write({ number }: RemoteQueryHandler, message: Buffer): void {
    const { output, overrun } = this.options
    if (output.isFull) overrun()
    else output.send(RECORD_KINDS.query, number, message)
  }

  /** The connection is broken. The clients of the other node will register again, there or on a different node. */
  close(reason: string): void {
    const handlers = [...this.#handlers.values()]
    this.#handlers.clear()
    for (const handler of handlers) {
      handler.isMoving = true
      this.#unsubscribeAll(handler)
    }
    for (const instruction of this.queue.drain()) {
      if (instruction instanceof HandlerTarget) instruction.returned()
    }
    for (const handler of handlers) {
      for (const task of [...handler.tasks]) task.handlerLost(reason)
      if (!handler.isClosed) this.#closed(handler, reason)
    }
  }

  #received(handler: RemoteQueryHandler, record: LinkRecord): void {
    const { queries } = this.options
    switch (record.kind) {
      case RECORD_KINDS.queryAnswered:
        queries.responded(handler, record.body)
        break
      case RECORD_KINDS.queryCompleted:
        queries.completed(handler, record.body.toString('utf8'))
        break
      case RECORD_KINDS.queryReturned:
        queries.active.returned(handler, record.body.toString('utf8'))
        break
      case RECORD_KINDS.queryFailed: {
        const { id, isRefused, ...failure } = failureOf(record)
        queries.active.fail(handler, id, failure, isRefused === true)
        break
      }
      case RECORD_KINDS.subscriptionAnswered:
        queries.subscriptionResponded(handler, record.body)
        break
      case RECORD_KINDS.added: {
        const { name, resultName = '' } = textOf<RegistrationText>(record)
        handler.queries.add(name)
        queries.subscribed(handler, name, resultName)
        break
      }
      case RECORD_KINDS.removed: {
        const { name, isMoving } = textOf<RemovalText>(record)
        handler.isMoving = isMoving
        if (handler.queries.delete(name)) queries.unsubscribed(handler, name)
        break
      }
      // The other node answers each query that the handler was given, or returns it.
      case RECORD_KINDS.gone:
        this.#unsubscribeAll(handler)
        this.#closed(handler, record.body.toString('utf8'))
        this.#forgetClosed()
        break
    }
  }

  #unsubscribeAll(handler: RemoteQueryHandler): void {
    for (const query of [...handler.queries]) {
      handler.queries.delete(query)
      this.options.queries.unsubscribed(handler, query)
    }
  }

  #closed(handler: RemoteQueryHandler, reason: string): void {
    handler.isClosed = true
    this.options.clients.countTags(handler, -1)
    this.options.queries.closed(handler, reason)
  }

  #forgetClosed(): void {
    for (const [number, { isClosed, tasks }] of this.#handlers) {
      if (isClosed && tasks.size === 0) this.#handlers.delete(number)
    }
  }

  #give(instruction: QueuedInstruction): boolean {
    const { number } = instruction.handler as RemoteQueryHandler
    const isUpToDate = this.options.output.send(RECORD_KINDS.query, number, instruction.toMessage())
    instruction.sent()
    return isUpToDate
  }
}

function failureOf(record: LinkRecord) {
  const { code, ...rest } = textOf<FailureText>(record)
  return { ...rest, code: isErrorCode(code) ? code : ('AXONIQ-0001' as const) }
}
