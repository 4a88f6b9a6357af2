import type { CallRoute, RouteResolver } from '../../wire/grpc/index.js'

interface WatchedRoute {
  readonly route: CallRoute
  readonly node: string
  readonly onMoved: () => void
}

/** Maximum duration of one wait, so that the loop exits soon after the last stream has ended. */
const WAIT_MS_MAX = 10_000

/** Notifies streams when their route moves to another node. All streams of a context share one wait loop. */
export class RouteWatcher {
  readonly #watched = new Map<string, Set<WatchedRoute>>()

  constructor(private readonly routes: RouteResolver) {}

  /** Runs `onMoved` once when `node` no longer serves the route. Returns a function that cancels the watch. */
  watch(context: string, { route, node, onMoved }: WatchedRoute): () => void {
    const entry = { route, node, onMoved }
    const known = this.#watched.get(context)
    if (known !== undefined) known.add(entry)
    else {
      const entries = new Set([entry])
      this.#watched.set(context, entries)
      void this.#follow(context, entries)
    }
    return () => this.#watched.get(context)?.delete(entry)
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

/** Tracks the streams that this node proxies to peers. No local service owns them, so this class ends them on shutdown. */
export class ProxiedStreams {
  readonly #ends = new Set<() => void>()
  #isStopping = false

  /** Registers `end` to run on shutdown. Returns a function that unregisters it. */
  add(end: () => void): () => void {
    this.#ends.add(end)
    // Deferred, because the stream is still being opened.
    if (this.#isStopping) setImmediate(() => this.#endAll())
    return () => this.#ends.delete(end)
  }

  stop(): void {
    this.#isStopping = true
    this.#endAll()
  }

  #endAll(): void {
    const ends = [...this.#ends]
    this.#ends.clear()
    for (const end of ends) end()
  }
}
