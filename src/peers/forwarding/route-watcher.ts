import type { CallRoute, RouteResolver } from '../../wire/grpc/index.js'

interface WatchedRoute {
  readonly route: CallRoute
  readonly node: string
  readonly onMoved: () => void
}

/** Maximum duration of one wait, so that the loop exits soon after the last stream has ended. */
const WAIT_MS_MAX = 10_000

/**
 * Notifies a stream when it should move to another node. All streams of a context share one wait loop. A stream must move when:
 * - it reads from the leader, and the leader changes;
 * - it reads from the local replica, and that replica stops following the leader;
 * - this node is proxying it and shuts down. No local service owns such a stream, so nothing else would end it.
 */
export class RouteWatcher {
  readonly #watched = new Map<string, Set<WatchedRoute>>()
  readonly #proxied = new Set<WatchedRoute>()
  #isStopping = false

  constructor(private readonly routes: RouteResolver) {}

  /** Runs `onMoved` when the stream should leave `node`. Returns a function that cancels the watch. */
  watch(context: string, entry: WatchedRoute): () => void {
    const isLocal = entry.node === this.routes.node
    if (isLocal || entry.route === 'leader') this.#add(context, entry)
    if (!isLocal) this.#proxied.add(entry)
    // Deferred, because the stream is still being opened.
    if (!isLocal && this.#isStopping) setImmediate(() => this.stop())
    return () => {
      this.#watched.get(context)?.delete(entry)
      this.#proxied.delete(entry)
    }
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
    if (known !== undefined) known.add(entry)
    else {
      const entries = new Set([entry])
      this.#watched.set(context, entries)
      void this.#follow(context, entries)
    }
  }

  async #follow(context: string, entries: Set<WatchedRoute>): Promise<void> {
    while (entries.size > 0) {
      await this.routes.changed(context, WAIT_MS_MAX)
      for (const entry of entries) {
        if (entry.node === this.routes.nodeFor(context, entry.route)) continue
        entries.delete(entry)
        entry.onMoved()
      }
    }
    this.#watched.delete(context)
  }
}
