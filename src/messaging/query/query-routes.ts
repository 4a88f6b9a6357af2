import { type MetaDataText, scanRequestMetaData } from '../../wire/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import { selectBestTagMatches } from '../routing/tag-preference.js'
import type { HandlerSelector } from './handler-selector.js'
import { type QueryHandler, QueryRegistration } from './query-handler.js'

/** The instances of one component that handle a query. */
interface QueryComponent {
  readonly registrations: QueryRegistration[]
  readonly selector: HandlerSelector
}

/** The query routing table of one context. Selects one handler per component. */
export class QueryRoutes {
  /** Components by query name and component name. */
  readonly #queries = new Map<string, Map<string, QueryComponent>>()
  /** Local handlers of a stopping node, by query name and component name. They receive only the queries that in-flight work needs. */
  readonly #retired = new Map<string, Map<string, QueryRegistration>>()

  constructor(
    private readonly context: string,
    private readonly clients: ClientRegistry,
    private readonly createSelector: (query: string) => HandlerSelector
  ) {}

  /** Adds a handler to the route of a query, or adds a result name to its existing registration. Returns true if the handler is new. */
  add(query: string, resultName: string, stream: QueryHandler): boolean {
    // Reactivate a retired handler that registers again. A handler must not be in both maps, because `remove` deletes from only one map.
    const retired = this.#retired.get(query)
    if (retired?.get(stream.componentName)?.stream === stream) retired.delete(stream.componentName)
    const { registrations } = this.#component(query, stream.componentName)
    const existing = registrations.find(registration => registration.stream === stream)
    const registration = existing ?? new QueryRegistration(query, stream)
    registration.addResultName(resultName)
    if (existing !== undefined) return false
    registrations.push(registration)
    return true
  }

  /** Removes a handler from the route of a query. Returns true if it was the query's last handler. */
  remove(query: string, stream: QueryHandler): boolean {
    const retired = this.#retired.get(query)
    if (retired?.get(stream.componentName)?.stream === stream) {
      retired.delete(stream.componentName)
      return !this.#queries.has(query)
    }
    const components = this.#queries.get(query)
    const registrations = components?.get(stream.componentName)?.registrations
    if (components === undefined || registrations === undefined) return false
    const index = registrations.findIndex(registration => registration.stream === stream)
    if (index < 0) return false
    registrations.splice(index, 1)
    if (registrations.length === 0) components.delete(stream.componentName)
    return components.size === 0 && this.#queries.delete(query)
  }

  /** Like `remove`, but keeps the handler available through `retired`. */
  retire(query: string, stream: QueryHandler): boolean {
    const wasLast = this.remove(query, stream)
    const retired = this.#retired.get(query) ?? new Map<string, QueryRegistration>()
    this.#retired.set(query, retired.set(stream.componentName, new QueryRegistration(query, stream)))
    return wasLast
  }

  /** Returns the retired local handlers for a query. `select` no longer returns them, but they can still process the query. */
  retired(query: string): QueryRegistration[] {
    return [...(this.#retired.get(query)?.values() ?? [])]
  }

  /**
   * Selects one instance of every component that handles the query. Prefers instances with matching tags. The
   * component's `HandlerSelector` chooses among the remaining candidates. If `eligible` is given, no other handler is selected.
   */
  select(query: string, request: Buffer, eligible?: ReadonlySet<QueryHandler>): QueryRegistration[] {
    const selected: QueryRegistration[] = []
    const components = this.#queries.get(query)
    if (components === undefined) return selected
    let scanned: MetaDataText | undefined
    const metaData = () => (scanned ??= scanRequestMetaData(request))
    for (const { registrations: all, selector } of components.values()) {
      const registrations = eligible === undefined ? all : all.filter(({ stream }) => eligible.has(stream))
      if (registrations.length === 0) continue
      const preferred = registrations.length === 1 ? registrations : this.#preferred(registrations, metaData)
      const registration = selector.next(preferred)
      if (registration !== undefined) selected.push(registration)
    }
    return selected
  }

  /** Returns the registrations for one query name, or for all names. Omits retired handlers. */
  *registrations(query?: string): Iterable<QueryRegistration> {
    const matching = query === undefined ? this.#queries.values() : [this.#queries.get(query)]
    for (const components of matching) {
      if (components === undefined) continue
      for (const { registrations } of components.values()) yield* registrations
    }
  }

  #preferred(
    registrations: readonly QueryRegistration[],
    metaData: () => MetaDataText
  ): readonly QueryRegistration[] {
    return this.clients.hasTags(this.context)
      ? selectBestTagMatches(registrations, metaData(), ({ stream }) => stream.tags)
      : registrations
  }

  #component(query: string, name: string): QueryComponent {
    const components = this.#queries.get(query) ?? new Map<string, QueryComponent>()
    this.#queries.set(query, components)
    const component = components.get(name) ?? { registrations: [], selector: this.createSelector(query) }
    components.set(name, component)
    return component
  }
}
