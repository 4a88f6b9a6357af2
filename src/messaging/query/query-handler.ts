import type { PermitQueue } from '../flow/permit-queue.js'

/** A stream that receives queries. Its client is connected to this node or to another one. */
export interface QueryHandler {
  readonly context: string
  readonly clientId: string
  readonly streamId: string
  readonly componentName: string
  /** Of the client. */
  readonly tags: ReadonlyMap<string, string>
  /** The client was asked to reconnect, and will register again. */
  readonly isMoving: boolean
  /** Name of the node that it is connected to; undefined: this one. */
  readonly node: string | undefined
  readonly isClosed: boolean
  /** Instructions that cost a permit wait here. All handlers of another node share one queue. */
  readonly queue: PermitQueue<QueuedInstruction>
  /** Queries that the handler has not finished. */
  readonly tasks: Set<HandlerTask>
  /** Cancellations that were not sent because the queue was full. */
  droppedCancellations: number
  /** Sends messages about subscription queries. They cost no permit and do not wait in the queue. */
  write(message: Buffer): void
}

/** A message to a handler that costs a permit and waits in the handler's queue. */
export interface QueuedInstruction {
  readonly handler: QueryHandler
  /** Called right before it is sent. True: it is dropped instead. */
  isObsolete(): boolean
  /** The `QueryProviderInbound` to send. */
  toMessage(): Buffer
  /** Called after it was written to the transport. */
  sent(): void
}

export interface HandlerTask {
  readonly registration: { readonly query: string }
  /** The handler has not got it yet. */
  readonly isWaiting: boolean
  /** The handler has left before it got the query. */
  returned(): void
  handlerLost(reason: string): void
}

/** Is notified by a handler stream. */
export interface QueryHandlerListener<H extends QueryHandler = QueryHandler> {
  /** Called for every result name. */
  subscribed(handler: H, query: string, resultName: string): void
  unsubscribed(handler: H, query: string): void
  /** With a `QueryResponse`. */
  responded(handler: H, response: Buffer): void
  completed(handler: H, requestId: string): void
  /** With a `SubscriptionQueryResponse`. */
  subscriptionResponded(handler: H, response: Buffer): void
  closed(handler: H, reason: string): void
}
