import { type CommandHead, scanRequestMetaData } from '../../wire/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import { HashRing } from '../routing/consistent-hash.js'
import { preferredByTags } from '../routing/tag-preference.js'
import type { CommandHandler } from './pending-command.js'

interface Route {
  readonly ring: HashRing<CommandHandler>
  /** The members of the ring. */
  handlers: readonly CommandHandler[]
}

/** Knows the handlers of every command in one context, and chooses one for each command that arrives. */
export class CommandRoutes {
  readonly #routes = new Map<string, Route>()
  /** Handlers of a node that is about to stop. They get only commands that work in progress needs. */
  readonly #retired = new Map<string, CommandHandler>()

  constructor(
    private readonly context: string,
    private readonly clients: ClientRegistry
  ) {}

  add(command: string, handler: CommandHandler, loadFactor: number): void {
    // A retired handler that registers again is chosen again. It must not be in both maps, because `remove` deletes it from only one.
    if (this.#retired.get(command) === handler) this.#retired.delete(command)
    const route = this.#routes.get(command) ?? { ring: new HashRing(), handlers: [] }
    this.#routes.set(command, route)
    const isNew = !route.ring.has(handler)
    route.ring.set(handler, handler.streamId, loadFactor)
    if (isNew) route.handlers = [...route.handlers, handler]
  }

  /** True: the command has no handler any more. */
  remove(command: string, handler: CommandHandler): boolean {
    if (this.#retired.get(command) === handler)
      return this.#retired.delete(command) && !this.#routes.has(command)
    const route = this.#routes.get(command)
    if (route?.ring.delete(handler) !== true) return false
    route.handlers = route.handlers.filter(other => other !== handler)
    return route.handlers.length === 0 && this.#routes.delete(command)
  }

  /** The handler is not chosen any more. True: the command has no other handler. */
  retire(command: string, handler: CommandHandler): boolean {
    const wasLast = this.remove(command, handler)
    this.#retired.set(command, handler)
    return wasLast
  }

  /** The retired handler of the command on this node. It can still take commands. */
  retired(command: string): CommandHandler | undefined {
    return this.#retired.get(command)
  }

  /** The handler for a command; undefined if there is none. */
  select(head: CommandHead, command: Buffer): CommandHandler | undefined {
    const route = this.#routes.get(head.name)
    if (route === undefined) return undefined
    if (route.handlers.length === 1) return route.handlers[0]
    const preferred = this.#preferred(route.handlers, command)
    if (preferred.length === 1) return preferred[0]
    const isRestricted = preferred.length < route.handlers.length
    const found = route.ring.find(head.routingKey, isRestricted ? new Set(preferred) : undefined)
    // Handlers of weight 0 are not on the ring. They are used only if there is no other; all nodes choose the same one.
    return found ?? preferred.reduce((one, other) => (one.streamId < other.streamId ? one : other))
  }

  #preferred(handlers: readonly CommandHandler[], command: Buffer): readonly CommandHandler[] {
    if (!this.clients.hasTags(this.context)) return handlers
    return preferredByTags(handlers, scanRequestMetaData(command), handler => handler.tags)
  }
}
