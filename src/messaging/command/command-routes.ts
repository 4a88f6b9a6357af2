import { type ScannedCommand, scanRequestMetaData } from '../../wire/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import { HashRing, VirtualNodeCache } from '../routing/consistent-hash.js'
import { selectBestTagMatches } from '../routing/tag-preference.js'
import type { CommandHandler } from './pending-command.js'

interface Route {
  readonly ring: HashRing<CommandHandler>
  /** The handlers on the hash ring. */
  handlers: readonly CommandHandler[]
}

/** The command routing table of one context. Selects a handler by tags, then by consistent hashing of the routing key. */
export class CommandRoutes {
  readonly #routes = new Map<string, Route>()
  readonly #virtualNodes = new VirtualNodeCache()
  /** Local handlers of a stopping node, by command name. They receive only the commands needed to finish the work in progress. */
  readonly #retired = new Map<string, CommandHandler>()

  constructor(
    private readonly context: string,
    private readonly clients: ClientRegistry
  ) {}

  add(command: string, handler: CommandHandler, loadFactor: number): void {
    // Reactivate a retired handler that registers again. A handler must not be in both maps, because `remove` deletes from only one map.
    if (this.#retired.get(command) === handler) this.#retired.delete(command)
    const route = this.#routes.get(command) ?? { ring: new HashRing(this.#virtualNodes), handlers: [] }
    this.#routes.set(command, route)
    const isNew = !route.ring.has(handler)
    route.ring.set(handler, handler.streamId, loadFactor)
    if (isNew) route.handlers = [...route.handlers, handler]
  }

  /** Removes a handler from the route of a command. Returns true if it was the command's last handler. */
  remove(command: string, handler: CommandHandler): boolean {
    if (this.#retired.get(command) === handler)
      return this.#retired.delete(command) && !this.#routes.has(command)
    const route = this.#routes.get(command)
    if (route?.ring.delete(handler) !== true) return false
    route.handlers = route.handlers.filter(other => other !== handler)
    return route.handlers.length === 0 && this.#routes.delete(command)
  }

  /** Like `remove`, but keeps the handler available through `retired`. */
  retire(command: string, handler: CommandHandler): boolean {
    const wasLast = this.remove(command, handler)
    this.#retired.set(command, handler)
    return wasLast
  }

  /** Returns the retired local handler for a command. `select` no longer returns that handler, but it can still process the command. */
  retired(command: string): CommandHandler | undefined {
    return this.#retired.get(command)
  }

  /** Selects the handler for a command, or returns undefined if there is none. */
  select(head: ScannedCommand, command: Buffer): CommandHandler | undefined {
    const route = this.#routes.get(head.name)
    if (route === undefined) return undefined
    if (route.handlers.length === 1) return route.handlers[0]
    const preferred = this.#preferred(route.handlers, command)
    if (preferred.length === 1) return preferred[0]
    const isRestricted = preferred.length < route.handlers.length
    const owner = route.ring.find(head.routingKey, isRestricted ? new Set(preferred) : undefined)
    // Handlers with weight 0 are not on the ring and serve only as a fallback. Ordering by stream id makes all nodes pick the same handler.
    return owner ?? preferred.reduce((one, other) => (one.streamId < other.streamId ? one : other))
  }

  #preferred(handlers: readonly CommandHandler[], command: Buffer): readonly CommandHandler[] {
    if (!this.clients.hasTags(this.context)) return handlers
    return selectBestTagMatches(handlers, scanRequestMetaData(command), handler => handler.tags)
  }
}
