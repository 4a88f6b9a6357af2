import { PermitQueue } from '../flow/permit-queue.js'
import type { QueryContextRouter } from '../query/query-context-router.js'
import type { AssignedQuery, QueryHandler, QueuedInstruction } from '../query/query-handler.js'
import { QueryTarget } from '../query/query-target.js'
import { SubscriptionFeed } from '../subscription/subscription-feed.js'
import { type HandlerJson, type LinkRecord, parseFailure, RECORD_KINDS } from './link-records.js'
import { RemoteHandler, RemoteHandlerSet, type RemoteLink } from './remote-handler-set.js'

/** Sends queries to the handlers on another node, and processes the link records that come back. */
export class RemoteQueryHandlers extends RemoteHandlerSet<RemoteQueryHandler> {
  readonly queue: PermitQueue<QueuedInstruction>

  constructor(
    readonly context: QueryContextRouter,
    readonly link: RemoteLink
  ) {
    super()
    this.queue = new PermitQueue<QueuedInstruction>({
      waitingMax: link.waitingMax,
      isObsolete: instruction => instruction.isObsolete(),
      // If a cancellation were lost, the query would leak on the other node. Each delivered query queues at most one such instruction.
      isIndispensable: instruction => !(instruction instanceof QueryTarget),
      send: instruction => this.#send(instruction)
    })
  }

  /** Processes a record. Ignores records about unknown handlers. */
  receive(record: LinkRecord): void {
    if (record.kind === RECORD_KINDS.subscriptionEnded) {
      const { id, code, message } = parseFailure(record)
      this.context.subscriptions.end(id, code, message)
      return
    }
    const handler = this.handlers.get(record.handler)
    if (handler !== undefined) this.#receiveFrom(handler, record)
  }

  /** Continues sending after the link has drained. */
  resume(): void {
    for (const { feed } of this.handlers.values()) feed.resume()
    this.queue.resume()
  }

  /** Handles the loss of the link, in steps: reroutes the queued queries, fails those that were sent, and ends the subscription queries. */
  *close(reason: string): Iterable<void> {
    yield* this.detachAll()
    for (const instruction of this.queue.drain()) {
      if (instruction instanceof QueryTarget) yield instruction.returned()
    }
    for (const handler of this.handlers.values()) {
      for (const task of [...handler.tasks]) yield task.handlerLost(reason)
      if (handler.isClosed) continue
      handler.isLost = true
      yield this.#closeHandler(handler, reason)
    }
  }

  protected createHandler(number: number, description: HandlerJson): RemoteQueryHandler {
    return new RemoteQueryHandler(number, description, this)
  }

  #receiveFrom(handler: RemoteQueryHandler, record: LinkRecord): void {
    const { active, subscriptions } = this.context
    switch (record.kind) {
      case RECORD_KINDS.queryResponse:
        active.respond(handler, record.body)
        break
      case RECORD_KINDS.queryCompleted:
        active.complete(handler, record.body.toString('utf8'))
        break
      case RECORD_KINDS.queryReturned:
        active.returned(handler, record.body.toString('utf8'))
        break
      case RECORD_KINDS.queryFailed: {
        const failure = parseFailure(record)
        active.fail(handler, failure.id, failure, failure.isRefused === true)
        break
      }
      case RECORD_KINDS.subscriptionResponse:
        subscriptions.respond(handler, record.body)
        break
      case RECORD_KINDS.handlerLost:
        handler.isLost = true
        break
      case RECORD_KINDS.handlerClosed:
        this.detach(handler)
        this.#closeHandler(handler, record.body.toString('utf8'))
        this.#pruneClosed()
        break
      default:
        this.updateRegistrations(handler, record)
    }
  }

  #closeHandler(handler: RemoteQueryHandler, reason: string): void {
    handler.isClosed = true
    handler.feed.close()
    this.context.subscriptions.handlerClosed(handler, reason)
  }

  /** Removes closed handlers that have no queries in flight. While a query is in flight, link records may still refer to its handler. */
  #pruneClosed(): void {
    for (const [number, { isClosed, tasks }] of this.handlers) {
      if (isClosed && tasks.size === 0) this.handlers.delete(number)
    }
  }

  #send(instruction: QueuedInstruction): boolean {
    const { number } = instruction.handler as RemoteQueryHandler
    const isWritable = this.link.output.send(RECORD_KINDS.query, number, instruction.toMessage())
    instruction.sent()
    return isWritable
  }
}

class RemoteQueryHandler extends RemoteHandler<QueuedInstruction> implements QueryHandler {
  readonly tasks = new Set<AssignedQuery>()
  /** Flow control is always sent to the handler's node, which decides whether the handler gets it. */
  readonly expectsFlowControl = true
  droppedCancellations = 0
  isClosed = false
  readonly feed: SubscriptionFeed

  constructor(number: number, description: HandlerJson, set: RemoteQueryHandlers) {
    super(number, description, set)
    const { link, queue, context } = set
    this.feed = new SubscriptionFeed(this, context, {
      hasBackpressure: () => link.output.hasBackpressure,
      write: message => link.output.send(RECORD_KINDS.query, number, message),
      backlogChanged: hasBacklog => queue.hold(hasBacklog),
      overflowed: reason => link.close(`${link.node} is not reading its messages. ${reason}`)
    })
  }
}
