import type { Clock, Timer } from '../../kernel/index.js'
import type { QueryHandler } from '../query/query-handler.js'

/** Clients usually come back within seconds, and those that have crashed never do, so the oldest are forgotten. */
export const LOST_CLIENTS_MAX = 1000
/** How long a client that has left in order to move may take to register again. The Java connector usually takes half a second. */
export const RETURN_TIMEOUT_MS = 3000

/** Recognizes the query handlers of one context whose client is back after it was lost, or does not come back from a move. */
export class LostHandlers {
  /** The newest open handler of each client. The loss of an older one may be noticed only after the client is back. */
  readonly #newest = new Map<string, QueryHandler>()
  readonly #lostClientIds = new Set<string>()
  readonly #returned = new WeakSet<QueryHandler>()
  /** The deadlines of the moving clients, by id. */
  readonly #awaited = new Map<string, Timer>()

  constructor(private readonly clock: Clock) {}

  /** Records that a handler has registered a query. Returns whether it replaces one that was lost. */
  registered(handler: QueryHandler): boolean {
    this.#newest.set(handler.clientId, handler)
    this.#awaited.get(handler.clientId)?.cancel()
    this.#awaited.delete(handler.clientId)
    if (this.#lostClientIds.delete(handler.clientId)) this.#returned.add(handler)
    return this.#returned.has(handler)
  }

  /** Records that a handler has closed. If it is moving and does not return in time, it counts as lost, and `onOverdue` is called. */
  closed(handler: QueryHandler, onOverdue: () => void): void {
    const { clientId } = handler
    if (this.#newest.get(clientId) !== handler) return
    this.#newest.delete(clientId)
    if (handler.isLost) this.#addLost(clientId)
    else if (handler.isMoving) {
      const deadline = this.clock.after(RETURN_TIMEOUT_MS, () => {
        this.#awaited.delete(clientId)
        this.#addLost(clientId)
        onOverdue()
      })
      this.#awaited.set(clientId, deadline)
    }
  }

  #addLost(clientId: string): void {
    this.#lostClientIds.add(clientId)
    const [oldest] = this.#lostClientIds
    if (this.#lostClientIds.size > LOST_CLIENTS_MAX) this.#lostClientIds.delete(oldest!)
  }
}
