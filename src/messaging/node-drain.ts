import type { Clock, Logger } from '../kernel/index.js'
import type { MetaDataText } from '../wire/index.js'
import type { CommandRouter } from './command/command-router.js'
import type { MessagingComponents } from './components.js'
import type { QueryRouter } from './query/query-router.js'
import { ORIGIN_KEYS } from './rules.js'
import type { DrainPolicy } from './shutdown-gate.js'

/** The messaging components that take part in draining a node. */
export interface DrainingNode
  extends Pick<MessagingComponents, 'admission' | 'clients' | 'commands' | 'queries' | 'platform'> {
  readonly served: { readonly hasPeers: boolean }
  readonly peers: { readonly links: { readonly isWithdrawalAcked: boolean; withdraw(): void } } | undefined
}

export interface DrainDeps {
  readonly clock: Clock
  readonly log: Logger
}

const TIMEOUT_WARNING =
  'stopping with messages still in progress; their callers will receive errors (increase myelin.grpc.drain-timeout to wait longer)'
const POLL_INTERVAL_MS = 20
/** Each request is written and logged, so this bounds the work of one poll. */
const RECONNECTS_PER_POLL_MAX = 500
/** Grace period for streaming queries. It is short, because a streaming query may never end and its caller can send it again. */
const STREAMING_GRACE_MS = 1000
/** Fraction of the drain timeout that is reserved for moving clients to other nodes. During this phase, all messages are accepted. */
const HANDOVER_FRACTION = 0.8
/**
 * How long the node keeps accepting messages after its last client has left. Another node may have directed a client here just before
 * learning of the shutdown, and a client's last call can arrive after its platform stream has closed.
 */
const LINGER_MS = 500

/**
 * Drains a node before shutdown, so that no response is lost. Resolves when the node may stop, or after `timeoutMs` at the latest.
 *
 * Draining has two phases. First, the clients move to other nodes; messages are still accepted, but are routed to remote handlers. Second,
 * the node completes the work in progress and accepts only the messages needed for that work. A standalone node skips the first phase.
 */
export function drainNode(messaging: DrainingNode, deps: DrainDeps, timeoutMs: number): Promise<void> {
  return new Promise(resolve => new NodeDrain(messaging, deps, timeoutMs, resolve).start())
}

class NodeDrain {
  readonly #startedAtMs: number
  readonly #work: DrainTracker
  /** Ids of the streams that were asked to reconnect. A client that comes back has a new stream id, and so is asked again. */
  readonly #reconnectRequested = new Set<string>()
  /** Monotonic time at which the last client or peer stopped using this node. Undefined while the node is in use. */
  #unusedSinceMs: number | undefined

  constructor(
    private readonly node: DrainingNode,
    private readonly deps: DrainDeps,
    private readonly timeoutMs: number,
    private readonly done: () => void
  ) {
    this.#startedAtMs = deps.clock.monotonicMs()
    this.#work = new DrainTracker(node.commands, node.queries, this.#startedAtMs)
  }

  start(): void {
    const { admission, commands, peers, queries, served } = this.node
    if (served.hasPeers) {
      admission.leave(this.#work)
      commands.retireHandlers()
      queries.retireHandlers()
      peers?.links.withdraw()
    } else admission.close(this.#work)
    const timer = this.deps.clock.every(POLL_INTERVAL_MS, () => {
      if (this.#advance()) timer.cancel()
    })
    if (this.#advance()) timer.cancel()
  }

  /** Advances the drain. Returns true once the node may stop. */
  #advance(): boolean {
    const { admission, commands, queries, served } = this.node
    const elapsedMs = this.deps.clock.monotonicMs() - this.#startedAtMs
    this.#work.refresh()
    if (served.hasPeers) this.#requestReconnects()
    if (!admission.isClosed) {
      if (!this.#isHandedOver() && elapsedMs < this.timeoutMs * HANDOVER_FRACTION) return false
      admission.close(this.#work)
    }
    const { isDone, streams } = this.#work
    const graceMs = streams === 0 ? 0 : Math.min(STREAMING_GRACE_MS, this.timeoutMs)
    if (elapsedMs < (isDone ? graceMs : this.timeoutMs)) return false
    if (!isDone)
      this.deps.log.warn({ commands: commands.inProgress, queries: queries.inProgress }, TIMEOUT_WARNING)
    this.done()
    return true
  }

  #isHandedOver(): boolean {
    const { clients, peers } = this.node
    if (clients.size > 0 || peers?.links.isWithdrawalAcked === false) {
      this.#unusedSinceMs = undefined
      return false
    }
    const nowMs = this.deps.clock.monotonicMs()
    this.#unusedSinceMs ??= nowMs
    return nowMs - this.#unusedSinceMs >= LINGER_MS
  }

  /**
   * Asks idle clients to reconnect. Busy clients are skipped, because the request would interrupt their work: the Java connector closes its
   * connection within five seconds.
   */
  #requestReconnects(): void {
    const { clients, platform } = this.node
    const clientIds = new Set<string>()
    for (const { clientId, streamId } of clients.all()) {
      if (clientIds.size === RECONNECTS_PER_POLL_MAX) break
      if (!this.#work.busy.has(clientId) && !this.#reconnectRequested.has(streamId)) clientIds.add(clientId)
    }
    for (const { clientId, streamId } of clients.all())
      if (clientIds.has(clientId)) this.#reconnectRequested.add(streamId)
    for (const clientId of clientIds) platform.requestReconnect(clientId, 'the node is stopping')
  }
}

/**
 * Tracks the work in progress on a stopping node, and decides which new messages are needed to finish that work. A handler may have to send
 * its own commands and queries before it can respond. A new message is needed in either of two cases:
 * - Its metadata refers to a message in progress.
 * - Its sender is still handling a message from before the shutdown. Later messages do not count. Otherwise a client that handles its own
 *   messages would never finish.
 */
class DrainTracker implements DrainPolicy {
  /** Ids of the busy clients. A client is busy if it is handling a message, or is awaiting a response to one sent before the shutdown. */
  busy: ReadonlySet<string> = new Set()
  /** Number of streaming queries that have received a response. These queries may never end. */
  streams = 0
  /** Ids of the clients that are still handling a message from before the shutdown. */
  #handling: ReadonlySet<string> = new Set()

  constructor(
    private readonly commands: CommandRouter,
    private readonly queries: QueryRouter,
    private readonly drainStartedAtMs: number
  ) {
    this.refresh()
  }

  /** Whether all work has finished, except for streaming queries. */
  get isDone(): boolean {
    return this.commands.inProgress === 0 && this.queries.inProgress === this.streams
  }

  needs(clientId: string, metaData: () => MetaDataText): boolean {
    if (this.#handling.has(clientId)) return true
    const origins = metaData()
    return ORIGIN_KEYS.some(key => this.#isInProgress(origins.get(key)))
  }

  /** Recomputes `busy` and `streams` from the messages in progress. */
  refresh(): void {
    const busy = new Set<string>()
    const handling = new Set<string>()
    for (const { pending } of this.commands.contexts()) {
      for (const { handler, head, isAbandoned, receivedAtMs } of pending.values()) {
        if (!isAbandoned && receivedAtMs <= this.drainStartedAtMs) busy.add(head.clientId)
        if (handler === undefined) continue
        busy.add(handler.clientId)
        if (receivedAtMs <= this.drainStartedAtMs) handling.add(handler.clientId)
      }
    }
    this.streams = 0
    for (const { active } of this.queries.contexts()) {
      for (const query of active.values()) {
        if (query.receivedAtMs <= this.drainStartedAtMs) busy.add(query.head.clientId)
        if (query.hasSource) this.streams++
        for (const clientId of query.handlers()) {
          busy.add(clientId)
          if (!query.hasSource && query.receivedAtMs <= this.drainStartedAtMs) handling.add(clientId)
        }
      }
    }
    this.busy = busy
    this.#handling = handling
  }

  #isInProgress(id: string | undefined): boolean {
    if (id === undefined) return false
    for (const { pending } of this.commands.contexts()) if (pending.has(id)) return true
    for (const { active } of this.queries.contexts()) if (active.get(id) !== undefined) return true
    return false
  }
}
