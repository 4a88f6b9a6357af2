import type { Reservation } from '../../kernel/index.js'
import type { ContextCloseReason } from '../context-close-reason.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import type { MessageFailure } from './error-response.js'
import type { Handler, HandlerRegistration, MessageKind } from './handler.js'
import type { HandlerStream, StreamOwner } from './handler-stream.js'
import type { HandlerWaitQueue } from './handler-wait-queue.js'
import type { RouterState } from './router-state.js'

/** Observes the local handlers of a context, so that they can be advertised to another node. */
export interface HandlerObserver {
  subscribed?(stream: Handler, registration: HandlerRegistration): void
  unsubscribed?(stream: Handler, registration: HandlerRegistration): void
  closed(stream: Handler, reason: string): void
}

/** The part of a routing table that does not depend on how handlers are selected. */
export interface RoutingTable<H> {
  /** Removes a handler from the route of a message name. Returns true if it was the last handler for that name. */
  remove(name: string, handler: H): boolean
  /** Like `remove`, but keeps the handler as a fallback for messages that a stopping node still needs. */
  retire(name: string, handler: H): boolean
}

/**
 * Tracks the command handlers or the query handlers of one context. `CommandContextRouter` and `QueryContextRouter` add routing and track the messages
 * in progress. `H` is the type of any handler, and `S` is the type of a local handler.
 */
export abstract class PerContextRouter<
  H extends Handler = Handler,
  S extends H & HandlerStream = H & HandlerStream
> implements StreamOwner<H>
{
  /** Handlers connected to this node. */
  readonly streams = new Set<S>()
  readonly streamsPerClient = new Map<string, number>()
  /** Handlers connected to other nodes. */
  readonly remote = new Set<H>()
  readonly observers = new Set<HandlerObserver>()
  abstract readonly shared: RouterState
  abstract readonly routes: RoutingTable<H>
  abstract readonly awaited: Pick<HandlerWaitQueue<unknown>, 'expect' | 'expected'>

  constructor(readonly name: string) {}

  get kind(): MessageKind {
    return this.shared.kind
  }

  /**
   * Opens the reservation for a message in a handler's queue, or in the queue of messages that have no handler yet. The sender is not
   * charged, or one stuck handler would stop it from reaching the healthy ones. Nor is the handler's connection, because a handler with a
   * long queue must still be able to append events and to respond. The queue counts toward the share of the handler's `caller`.
   */
  reserve(queueName = `<${this.kind} queue without a handler>`, caller?: string): Reservation {
    const owner = caller === undefined ? { caller: '<message handlers>' } : { caller, isIdentified: true }
    return this.shared.memory.reserve({ context: this.name, ...owner, client: queueName })
  }

  openStream(out: OutboundStream): S {
    const stream = this.createStream(out)
    this.streams.add(stream)
    return stream
  }

  *registrations(): Iterable<HandlerRegistration> {
    for (const handlers of [this.streams, this.remote])
      for (const { registrations } of handlers) yield* registrations
  }

  subscribed(handler: H, registration: HandlerRegistration): void {
    this.addRoute(handler, registration)
    if (handler.node === undefined)
      for (const observer of this.observers) observer.subscribed?.(handler, registration)
  }

  unsubscribed(handler: H, registration: HandlerRegistration): void {
    // Notify other nodes first. Otherwise a node that gets an undelivered message back could select the same handler again.
    if (handler.node === undefined)
      for (const observer of this.observers) observer.unsubscribed?.(handler, registration)
    const wasLast = this.routes.remove(registration.name, handler)
    this.shared.handlers.handlerRemoved(registration)
    if (wasLast && handler.isMoving) this.awaited.expect(registration.name)
    // A paused queue means that the client is moving to another node. Reroute its queued messages now, before its stream closes.
    if (handler.queue.isPaused) this.rerouteQueued(handler)
  }

  streamClosed(stream: S, reason: string): void {
    if (this.streams.delete(stream) && stream.streamId !== '') {
      const others = this.streamsPerClient.get(stream.clientId)! - 1
      if (others === 0) this.streamsPerClient.delete(stream.clientId)
      else this.streamsPerClient.set(stream.clientId, others)
    }
    // Other nodes must hear about the stream's messages first, because those records refer to the stream.
    this.releaseMessages(stream, reason, () => {
      for (const observer of this.observers) observer.closed(stream, reason)
    })
  }

  /** Terminates all streams of the context. */
  close({ reason, streamError }: ContextCloseReason): void {
    const streams = [...this.streams]
    for (const stream of streams) stream.markLost()
    // Remove all registrations first, so that no message is rerouted to a stream that is about to end.
    for (const stream of streams) stream.unsubscribeAll()
    for (const stream of streams) stream.terminate(reason, streamError)
  }

  abstract responded(handler: H, response: Buffer): void
  abstract responseRefused(handler: H, requestId: string, failure: MessageFailure): void
  /** Fails the messages that have exceeded their timeout. */
  abstract expire(): void
  protected abstract createStream(out: OutboundStream): S
  /** Adds a registration to the routing table, reports it to the topology, and dispatches the messages that were waiting for a handler. */
  protected abstract addRoute(handler: H, registration: HandlerRegistration): void
  /** Reroutes the messages that are still queued for `handler`. */
  protected abstract rerouteQueued(handler: H): void
  /** Reroutes or fails all unfinished messages of a closed stream, and then calls `onReleased`, possibly in a later tick. */
  protected abstract releaseMessages(stream: S, reason: string, onReleased: () => void): void
}
