import { groupBy, type Reservation } from '../../kernel/index.js'
import { scanRequestMetaData } from '../../wire/index.js'
import type { MessageFailure } from '../handlers/error-response.js'
import type { ServedContexts } from '../peers/served-contexts.js'
import type { ConsumerView } from '../progress/consumer-view.js'
import type { ProgressWaits } from '../progress/progress-waits.js'
import { type ConsistencyRule, matchesName } from '../rules.js'
import type { QueryHandler, QueryRegistration } from './query-handler.js'

/** The metadata entry with which a caller asks for the events before a position, instead of all that have been acknowledged. */
const POSITION_KEY = 'myelin-position'
const POSITION_KEY_BYTES = Buffer.from(POSITION_KEY)

/** A query, or a request for the initial result of a subscription query. */
export interface HeldQuery {
  readonly name: string
  /** The encoded `QueryRequest`. */
  readonly request: Buffer
  readonly timeoutMs?: number | undefined
  readonly memory: Reservation
  readonly heldBytes: number
  /** Returns the handlers that could receive it now. */
  candidates(): Iterable<QueryRegistration>
  /** Receives the handlers that have caught up, which include one of every component. */
  release(eligible: ReadonlySet<QueryHandler>): void
  fail(failure: MessageFailure): void
}

/** Holds the queries that consistency rules name, until a handler's read model has caught up (ADR 60). */
export class ConsistencyGate {
  constructor(
    private readonly served: ServedContexts,
    private readonly waits: () => ProgressWaits
  ) {}

  /** Returns whether a query must go through `hold`. */
  applies(context: string, name: string, request: Buffer): boolean {
    return this.#rulesFor(context, name).length > 0 || positionIn(request) !== undefined
  }

  /** Calls either `release` or `fail` once, possibly before it returns. Returns a function that cancels the wait, if one has started. */
  hold(context: string, query: HeldQuery): (() => void) | undefined {
    const { name, memory, heldBytes } = query
    const rules = this.#rulesFor(context, name)
    const position = positionIn(query.request)
    if (rules.length === 0 || Number.isNaN(position)) {
      const cause =
        rules.length === 0
          ? `no consistency rule of context ${context} says which projection must reach it. Add one`
          : 'it is not an integer of at least 0'
      query.fail({
        code: 'AXONIQ-2001',
        message: `Query ${name} has the metadata ${POSITION_KEY}, but ${cause}.`
      })
      return undefined
    }
    let eligible: Set<QueryHandler>
    const reasonToWait = (views: readonly ConsumerView[], head: number) => {
      const behind = (handler: QueryHandler) =>
        position === 0
          ? undefined
          : views.map(view => view.of(handler)).find(reached => reached.position < (position ?? head))
      const handlers = Array.from(query.candidates(), ({ stream }) => stream)
      if (handlers.length === 0) return `query ${name} has no handler`
      eligible = new Set(handlers.filter(handler => behind(handler) === undefined))
      // A query goes to every component, and leaving one out would silently drop a part of the result.
      for (const instances of groupBy(handlers, ({ componentName }) => componentName).values())
        if (!instances.some(handler => eligible.has(handler))) return behind(instances[0]!)!.reason
      return undefined
    }
    return this.waits().start({
      context,
      selectors: rules,
      timeoutMs: Math.min(query.timeoutMs ?? Number.POSITIVE_INFINITY, ...rules.map(rule => rule.timeoutMs)),
      memory,
      heldBytes,
      reasonToWait,
      done: failure => (failure === undefined ? query.release(eligible) : query.fail(failure))
    })
  }

  #rulesFor(context: string, name: string): readonly ConsistencyRule[] {
    return this.served
      .rules(context)
      .consistency.filter(({ queries }) => queries.some(pattern => matchesName(pattern, name)))
  }
}

/** Returns NaN for an invalid position. The search for the key's bytes spares other queries the decoding of their metadata. */
function positionIn(request: Buffer): number | undefined {
  const metaData = request.includes(POSITION_KEY_BYTES) ? scanRequestMetaData(request) : undefined
  return metaData?.has(POSITION_KEY)
    ? Number(/^\d{1,15}$/.exec(metaData.get(POSITION_KEY) ?? '')?.[0])
    : undefined
}
