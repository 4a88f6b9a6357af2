import { ServerError } from '../../wire/index.js'
import { peekName } from '../client-text.js'
import { BoundedOutput } from '../flow/bounded-output.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { PermitQueue } from '../flow/permit-queue.js'
import { invalidResponseFailure, type MessageFailure } from '../handlers/error-response.js'
import {
  type ClientRegistrationRequest,
  HandlerStream,
  type StreamOwner
} from '../handlers/handler-stream.js'
import { mayBeJavaConnector, supportsQueryFlowControl } from '../platform/client-version.js'
import { SubscriptionFeed } from '../subscription/subscription-feed.js'
import type { AssignedQuery, QueryHandler, QueuedInstruction } from './query-handler.js'
import { INSTRUCTION_PRIORITY, QueryPermits } from './query-permits.js'

/** Field number of `SubscriptionQueryResponse.subscription_identifier` in query.proto. */
const SUBSCRIPTION_IDENTIFIER_FIELD = 2

/** Maximum number of components that handle one query. Each receives its own copy of every request. */
const COMPONENTS_PER_QUERY_MAX = 1000

/** The query state of one context, as seen by its local handlers. */
export interface QueryStreamOwner extends StreamOwner<QueryHandlerStream> {
  readonly routes: { registrations(query: string): Iterable<{ readonly stream: QueryHandler }> }
  readonly active: { complete(handler: QueryHandler, requestId: string): void }
  readonly subscriptions: {
    respond(handler: QueryHandler, response: Buffer): void
    abort(id: string, failure: MessageFailure): void
  }
}

/** The open stream of a query handler that is connected to this node. */
export class QueryHandlerStream extends HandlerStream implements QueryHandler {
  readonly queue: PermitQueue<QueuedInstruction>
  readonly permits = new QueryPermits()
  readonly feed: SubscriptionFeed
  readonly tasks = new Set<AssignedQuery>()
  droppedCancellations = 0
  readonly #output: BoundedOutput
  #expectsFlowControl: boolean | undefined

  constructor(
    protected readonly owner: QueryStreamOwner,
    out: OutboundStream,
    waitingMax: number
  ) {
    super(out)
    this.#output = new BoundedOutput(out)
    this.queue = new PermitQueue<QueuedInstruction>({
      waitingMax,
      permits: this.permits,
      isObsolete: instruction => instruction.isObsolete(),
      send: instruction => this.#deliver(instruction)
    })
    this.feed = new SubscriptionFeed(this, owner, {
      hasBackpressure: () => this.#output.hasBackpressure,
      write: message => {
        this.permits.spend(INSTRUCTION_PRIORITY)
        return this.#output.write(message)
      },
      backlogChanged: hasBacklog => this.queue.hold(hasBacklog),
      overflowed: reason => this.#terminateStalled(reason)
    })
  }

  /** A client that knows flow control may wait for it whatever the query says. */
  get expectsFlowControl(): boolean {
    this.#expectsFlowControl ??= this.#reportsVersion(supportsQueryFlowControl)
    return this.#expectsFlowControl
  }

  override subscribe(request: ClientRegistrationRequest): void {
    const others = new Set(
      Array.from(this.owner.routes.registrations(request.name), ({ stream }) => stream.componentName)
    )
    others.delete(this.componentName || request.componentName)
    if (others.size >= COMPONENTS_PER_QUERY_MAX) {
      const message = `Cannot register ${request.name}: ${COMPONENTS_PER_QUERY_MAX} components already handle it. Give all instances of an application the same component name.`
      throw new ServerError('AXONIQ-1900', message)
    }
    super.subscribe(request)
  }

  override get hasUnfinishedMessages(): boolean {
    return this.tasks.size > 0
  }

  override respond(response: Buffer): void {
    super.respond(response)
    if (!this.isClosed) this.queue.deliverWaiting()
  }

  /** Records that the handler has sent all its responses to a query. */
  complete(requestId: string): void {
    this.recordResponse()
    if (this.isClosed) return
    this.permits.completed()
    this.owner.active.complete(this, requestId)
    this.queue.deliverWaiting()
  }

  /** Processes a `SubscriptionQueryResponse` from the client. */
  respondSubscription(response: Buffer): void {
    if (!this.isClosed) this.owner.subscriptions.respond(this, response)
  }

  /** Ends the subscription query that an invalid `SubscriptionQueryResponse` belongs to. Otherwise its subscriber would miss an update. */
  refuseSubscriptionResponse(response: Buffer, error: unknown): void {
    if (this.isClosed) return
    const id = peekName(response, SUBSCRIPTION_IDENTIFIER_FIELD)
    this.owner.subscriptions.abort(id, invalidResponseFailure(this, error))
  }

  override resume(): void {
    this.#output.drained()
    this.feed.resume()
    super.resume()
  }

  protected override cleanUp(reason: string): void {
    super.cleanUp(reason)
    this.feed.close()
  }

  #reportsVersion(matches: (version: string) => boolean): boolean {
    return [...this.owner.shared.clients.streams(this)].some(({ version }) => matches(version))
  }

  #deliver(instruction: QueuedInstruction): boolean {
    this.permits.isJava ??= this.#reportsVersion(mayBeJavaConnector)
    const isWritable = this.#output.write(instruction.toMessage())
    instruction.sent()
    return isWritable
  }

  #terminateStalled(reason: string): void {
    const message = `Handler ${this.clientId} is not reading its messages, so the server closed its stream. Reconnect the client. ${reason}`
    this.terminate('the handler stopped reading', new ServerError('AXONIQ-1900', message))
  }
}
