import type { Clock, Timer } from '../../kernel/index.js'
import { type Admission, nodeStops } from '../admission.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type {
  HandlerDirectory,
  HandlerListener,
  HandlerRegistration
} from '../clients/handler-registration.js'
import { type ContextEnd, contextRemoved } from '../context-end.js'
import type { OutboundStream } from '../flow/outbound-stream.js'
import type { SubscriptionCall } from '../subscription/subscription-call.js'
import type { SubscriptionCounts } from '../subscription/subscription-stats.js'
import type { ActiveQuery } from './active-query.js'
import { QueryContext } from './query-context.js'
import { QueryHandlerStream } from './query-handler-stream.js'
import type { QueryOptions } from './query-options.js'
import type { QueryRegistration } from './query-registration.js'
import type { QueryStats } from './query-stats.js'
import { SharedQueryState } from './shared-query-state.js'

export interface QueryPorts {
  readonly clock: Clock
  readonly randomId: () => string
  readonly clients: ClientRegistry
  readonly handlers: HandlerListener
  readonly admission: Admission
}

/** Forwards queries to their handlers, and responses and updates to their callers, without decoding the payload. */
export class Queries implements HandlerDirectory {
  readonly #shared: SharedQueryState
  readonly #contexts = new Map<string, QueryContext>()
  readonly #scan: Timer

  constructor(
    private readonly options: QueryOptions,
    private readonly ports: QueryPorts
  ) {
    this.#shared = new SharedQueryState(options, ports.clock, ports.randomId, ports.admission)
    this.#scan = ports.clock.every(options.scanIntervalMs, () => this.#giveUpOld())
  }

  get stats(): QueryStats {
    return this.#shared.stats
  }

  /** Queries in progress. */
  get active(): number {
    return this.#shared.active
  }

  /** Bytes of the queries and subscription queries in progress. */
  get heldBytes(): number {
    return this.#shared.heldByQueries.bytes + this.#shared.heldBySubscriptions.bytes
  }

  /** Counts of all subscription queries. */
  get subscriptions(): Readonly<SubscriptionCounts> {
    return this.#shared.subscriptions
  }

  /**
   * Routes a `QueryRequest`. The caller gets `QueryResponse`s, then its stream is ended, perhaps before this returns. Returns the
   * query, which can be cancelled and must be resumed when the caller's transport has caught up; undefined if it was refused.
   * `clientId` is used if the request contains no client id.
   */
  query(context: string, request: Buffer, caller: OutboundStream, clientId = ''): ActiveQuery | undefined {
    return this.context(context).active.dispatch(request, caller, clientId)
  }

  /** Opens a stream of a handler. The client sends its id in its first message. */
  openHandlerStream(context: string, out: OutboundStream): QueryHandlerStream {
    this.ports.admission.check(context)
    const state = this.context(context)
    const { waitingMax, unsentBytesMax, registrationsMax } = this.options
    const { randomId, clients } = this.ports
    const stream = new QueryHandlerStream({
      context,
      out,
      listener: state.streamListener(),
      clients,
      waitingMax,
      unsentBytesMax,
      registrationsMax,
      randomId
    })
    state.streams.add(stream)
    return stream
  }

  /** Opens a call of a subscriber; `clientId` as for `query`. */
  openSubscription(context: string, out: OutboundStream, clientId = ''): SubscriptionCall {
    this.ports.admission.checkCall(context)
    return this.context(context).subscriptions.openCall(out, clientId)
  }

  /** Streams whose client has sent its id. */
  *handlers(): Iterable<QueryHandlerStream> {
    for (const { streams } of this.#contexts.values()) {
      for (const stream of streams) if (stream.streamId !== '') yield stream
    }
  }

  /** All registrations of all contexts, with their result names. The stream contains the context. */
  *handledQueries(): Iterable<QueryRegistration> {
    for (const { handlers } of this.#contexts.values()) yield* handlers.registrations()
  }

  *registrations(context: string): Iterable<HandlerRegistration> {
    yield* this.#contexts.get(context)?.registrations() ?? []
  }

  /** Subscription queries in progress in one context. */
  activeSubscriptions(context: string): number {
    return this.#contexts.get(context)?.subscriptions.size ?? 0
  }

  contexts(): IterableIterator<[string, QueryContext]> {
    return this.#contexts.entries()
  }

  /** This node is about to stop: its handlers get only queries that work in progress needs. All others go to other nodes. */
  retireHandlers(): void {
    for (const { awaited, handlers, streams } of this.#contexts.values()) {
      for (const stream of streams) {
        for (const query of stream.queries) if (handlers.retire(query, stream)) awaited.expect(query)
      }
    }
  }

  /** Ends all streams of a client, as if it had disconnected. */
  closeClient(context: string, clientId: string, reason: string, error: unknown): void {
    for (const stream of [...(this.#contexts.get(context)?.streams ?? [])]) {
      if (stream.clientId === clientId && stream.streamId !== '') stream.terminate(reason, error)
    }
  }

  /** Ends all streams of a context, and its pending queries with `error`. */
  closeContext(context: string, { reason, error }: ContextEnd = contextRemoved(context)): void {
    this.#contexts.get(context)?.close(reason, error)
    this.#contexts.delete(context)
    this.stats.removeContext(context)
  }

  stop(): void {
    this.ports.admission.close()
    this.#scan.cancel()
    for (const state of this.#contexts.values()) state.close('server stopped', nodeStops())
  }

  context(name: string): QueryContext {
    const found = this.#contexts.get(name)
    if (found !== undefined) return found
    const { clients, handlers } = this.ports
    const created = new QueryContext(name, this.#shared, clients, handlers)
    this.#contexts.set(name, created)
    return created
  }

  #giveUpOld(): void {
    for (const { active } of this.#contexts.values()) active.giveUpOld()
  }
}
