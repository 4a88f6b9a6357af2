import type { Clock } from '../../kernel/index.js'
import type { CallRoute, RouteResolver } from '../../wire/grpc/index.js'
import type { ServerError } from '../../wire/index.js'
import { streamCutOffError } from './forwarding-errors.js'

interface WatchedRoute {
  readonly route: CallRoute
  readonly node: string
  readonly onMoved: (error?: ServerError) => void
  /** Set if only another node's leadership counts, and not an election or a partition. */
  readonly awaitsSuccessor?: true
}

/** Maximum duration of one wait, so that the loop exits soon after the last stream has ended. */
const WAIT_MS_MAX = 10_000
/** How long a stream lasts that was opened on a node that was already cut off. Until then, it can read the events that the node has. */
const CUT_OFF_STREAM_MS = 60_000

/**
 * Notifies a stream when it should move to another node. All streams of a context share one wait loop. A stream must move when:
 * - it reads from the leader, and the leader changes;
 * - it reads from the local replica, and that replica stops following the leader;
 * - its node is cut off from the leader. The stream would otherwise go silent without an error;
 * - this node is proxying it and shuts down. No local service owns such a stream, so nothing else would end it.
 */
export class RouteWatcher {
  /** The streams of each context, with the monotonic time until which they tolerate a node that is cut off. */
  readonly #watched = new Map<string, Map<WatchedRoute, number>>()
  readonly #proxied = new Set<WatchedRoute>()
  #isStopping = false

  constructor(
    private readonly routes: RouteResolver,
    private readonly clock: Clock
  ) {}

  /** Runs `onMoved` when the stream should leave `node`. Returns a function that cancels the watch. */
  watch(context: string, entry: WatchedRoute): () => void {
    const isLocal = entry.node === this.routes.node
    this.#add(context, entry)
    if (!isLocal) this.#proxied.add(entry)
    // Deferred, because the stream is still being opened.
    if (!isLocal && this.#isStopping) setImmediate(() => this.stop())
    return () => {
      this.#watched.get(context)?.delete(entry)
      this.#proxied.delete(entry)
    }
  }

  /** Runs `onReplaced` once a node other than `node` is known to lead the context. Returns a function that cancels the watch. */
  watchLeader(context: string, node: string, onReplaced: () => void): () => void {
    const entry: WatchedRoute = { route: 'leader', node, onMoved: onReplaced, awaitsSuccessor: true }
    this.#add(context, entry)
    return () => void this.#watched.get(context)?.delete(entry)
  }

  /** Moves the proxied streams, including those that are opened later. */
  stop(): void {
    this.#isStopping = true
    const proxied = [...this.#proxied]
    this.#proxied.clear()
    for (const { onMoved } of proxied) onMoved()
  }

  #add(context: string, entry: WatchedRoute): void {
    const known = this.#watched.get(context)
    const untilMs =
      !entry.awaitsSuccessor && this.routes.isCutOff?.(context, entry.node)
        ? this.clock.monotonicMs() + CUT_OFF_STREAM_MS
        : 0
    if (known !== undefined) known.set(entry, untilMs)
    else {
      const entries = new Map([[entry, untilMs]])
      this.#watched.set(context, entries)
      void this.#follow(context, entries)
    }
  }

  async #follow(context: string, entries: Map<WatchedRoute, number>): Promise<void> {
    const { routes, clock } = this
    while (entries.size > 0) {
      await routes.changed(context, WAIT_MS_MAX)
      for (const [entry, untilMs] of entries) {
        const { node, route } = entry
        if (entry.awaitsSuccessor && (routes.nodeFor(context, route) ?? node) === node) continue
        const isCutOff = routes.isCutOff?.(context, node) === true && clock.monotonicMs() >= untilMs
        // Any other node's replica is as good as the one that the round-robin would choose next.
        const isAnyReplica = route === 'store' && node !== routes.node
        if (!isCutOff && (isAnyReplica || node === routes.nodeFor(context, route))) continue
        entries.delete(entry)
        entry.onMoved(isCutOff ? streamCutOffError(context, node) : undefined)
      }
    }
    this.#watched.delete(context)
  }
}
