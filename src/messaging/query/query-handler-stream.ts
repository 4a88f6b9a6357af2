import { ServerError } from '../../wire/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import { clientStreamId } from '../clients/client-stream-id.js'
import { BoundedOutput } from '../flow/bounded-output.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import { PermitQueue } from '../flow/permit-queue.js'
import type { HandlerTask, QueryHandler, QueryHandlerListener, QueuedInstruction } from './query-handler.js'

export interface QueryHandlerStreamOptions {
  readonly context: string
  readonly out: OutboundStream
  readonly listener: QueryHandlerListener<QueryHandlerStream>
  readonly clients: ClientRegistry
  readonly waitingMax: number
  readonly unsentBytesMax: number
  readonly registrationsMax: number
  readonly randomId: () => string
}

/** One open stream of a query handler: its registrations, its permits, its queue, its unfinished queries. */
export class QueryHandlerStream implements QueryHandler {
  readonly context: string
  readonly node = undefined
  readonly queue: PermitQueue<QueuedInstruction>
  readonly tasks = new Set<HandlerTask>()
  droppedCancellations = 0
  readonly #output: BoundedOutput
  readonly #queries = new Set<string>()
  #clientId: string | undefined
  #streamId = ''
  #componentName: string | undefined
  #isClosed = false

  constructor(private readonly options: QueryHandlerStreamOptions) {
    this.context = options.context
    this.#output = new BoundedOutput(options.out, options.unsentBytesMax)
    this.queue = new PermitQueue<QueuedInstruction>({
      waitingMax: options.waitingMax,
      isObsolete: instruction => instruction.isObsolete(),
      send: instruction => this.#deliver(instruction)
    })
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

  /** Names of the queries that the stream handles. */
  get queries(): ReadonlySet<string> {
    return this.#queries
  }

  /** Several result names of one query are one registration. */
  subscribe(query: string, resultName: string, clientId: string, componentName: string): void {
    if (this.#isClosed) return
    this.#identify(clientId)
    this.#componentName ??= componentName
    if (!this.#queries.has(query)) this.#checkRegistrations(query)
    this.#queries.add(query)
    this.options.listener.subscribed(this, query, resultName)
  }

  unsubscribe(query: string): void {
    if (this.#queries.delete(query)) this.options.listener.unsubscribed(this, query)
  }

  unsubscribeAll(): void {
    for (const query of [...this.#queries]) this.unsubscribe(query)
  }

  addPermits(clientId: string, permits: number): void {
    if (this.#isClosed) return
    this.#identify(clientId)
    this.queue.addPermits(permits)
  }

  /** Takes a `QueryResponse`. */
  respond(response: Buffer): void {
    if (!this.#isClosed) this.options.listener.responded(this, response)
  }

  /** The handler has sent all its responses to a query. */
  complete(requestId: string): void {
    if (!this.#isClosed) this.options.listener.completed(this, requestId)
  }

  /** Takes a `SubscriptionQueryResponse`. */
  respondSubscription(response: Buffer): void {
    if (!this.#isClosed) this.options.listener.subscriptionResponded(this, response)
  }

  /** Sends messages about subscription queries. They cost no permit and do not wait in the queue. */
  write(message: Buffer): void {
    if (this.#isClosed) return
    if (this.#output.isFull) this.#giveUp()
    else this.#output.write(message)
  }

  /** The transport has caught up. */
  resume(): void {
    if (this.#isClosed) return
    this.#output.caughtUp()
    this.queue.resume()
  }

  /** The stream has ended: removes its registrations first, then fails or returns its unfinished queries. */
  close(reason: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.unsubscribeAll()
    this.queue.drain()
    const lost = [...this.tasks]
    this.tasks.clear()
    for (const task of lost) {
      if (task.isWaiting && this.isMoving) task.returned()
      else task.handlerLost(reason)
    }
    this.options.listener.closed(this, reason)
  }

  /** Closes, and ends the call: normally, or with an error. */
  terminate(reason: string, error?: unknown): void {
    if (this.#isClosed) return
    this.close(reason)
    if (error === undefined) this.#output.end()
    else this.#output.fail(error)
  }

  /** Only the first client id counts. */
  #identify(clientId: string): void {
    if (this.#clientId !== undefined) return
    this.#clientId = clientId
    this.#streamId = clientStreamId(clientId, this.options.randomId())
  }

  #deliver(instruction: QueuedInstruction): boolean {
    const isUpToDate = this.#output.write(instruction.toMessage())
    instruction.sent()
    return isUpToDate
  }

  #checkRegistrations(query: string): void {
    const { registrationsMax } = this.options
    if (this.#queries.size < registrationsMax) return
    const message = `${this.clientId} already handles ${registrationsMax} queries on this stream, which is the limit. ${query} is not registered.`
    throw new ServerError('AXONIQ-1900', message)
  }

  #giveUp(): void {
    const message = `The handler ${this.clientId} does not read its messages. Connect it again.`
    this.terminate('the handler does not read', new ServerError('AXONIQ-1900', message))
  }
}
