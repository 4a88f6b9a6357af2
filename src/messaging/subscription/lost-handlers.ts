import type { QueryHandler } from '../query/query-handler.js'

/** Clients usually come back within seconds, and those that have crashed never do, so the oldest are forgotten. */
export const LOST_CLIENTS_MAX = 1000

/** Recognizes the query handlers of one context whose client is back after it was lost. */
export class LostHandlers {
  /** The newest open handler of each client. The loss of an older one may be noticed only after the client is back. */
  readonly #newest = new Map<string, QueryHandler>()
  readonly #lostClientIds = new Set<string>()
  readonly #returned = new WeakSet<QueryHandler>()

  /** Records that a handler has registered a query. Returns whether it replaces one that was lost. */
  registered(handler: QueryHandler): boolean {
    this.#newest.set(handler.clientId, handler)
    if (this.#lostClientIds.delete(handler.clientId)) this.#returned.add(handler)
    return this.#returned.has(handler)
  }

  closed(handler: QueryHandler): void {
    if (this.#newest.get(handler.clientId) !== handler) return
    this.#newest.delete(handler.clientId)
    if (handler.isLost) this.#lostClientIds.add(handler.clientId)
    const [oldest] = this.#lostClientIds
    if (this.#lostClientIds.size > LOST_CLIENTS_MAX) this.#lostClientIds.delete(oldest!)
  }
}
