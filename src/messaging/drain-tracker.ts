import type { MetaDataText } from '../wire/index.js'
import type { CommandRouter } from './command/command-router.js'
import type { QueryRouter } from './query/query-router.js'
import type { DrainPolicy } from './shutdown-gate.js'

/** Metadata keys in which Axon Framework records a message's origin: the id of its direct cause, or of the first message in the chain. */
const ORIGIN_KEYS = ['correlationId', 'causationId', 'traceId']

/**
 * Tracks the work in progress on a stopping node, and decides which new messages are needed to finish that work. A handler may have to send
 * its own commands and queries before it can respond. A new message is needed in either of two cases:
 * - Its metadata refers to a message in progress.
 * - Its sender is still handling a message from before the shutdown. Later messages do not count. Otherwise a client that handles its own
 *   messages would never finish.
 */
export class DrainTracker implements DrainPolicy {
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
