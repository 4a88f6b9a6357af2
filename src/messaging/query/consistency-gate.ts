import type { Reservation } from '../../kernel/index.js'
import { scanRequestMetaData, withMetaDataText } from '../../wire/index.js'
import type { MessageFailure } from '../handlers/error-response.js'
import type { ServedContexts } from '../peers/served-contexts.js'
import type { ConsumerView } from '../progress/consumer-view.js'
import type { Reached } from '../progress/copies.js'
import type { ProgressWaits } from '../progress/progress-waits.js'
import { type ConsistencyRule, matchesName } from '../rules.js'
import { noHandlerFailure } from './query-failure.js'
import type { QueryHandler, QueryRegistration } from './query-handler.js'

/** The metadata entry with which a caller asks for the events before a position, instead of all that have been acknowledged. */
const POSITION_KEY = 'myelin-position'
const POSITION_KEY_BYTES = Buffer.from(POSITION_KEY)
/** The metadata entry of a response that may not reflect all events. Its value says why. */
const STALE_KEY = 'myelin-stale'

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
  /** Receives the handlers that have caught up, which include one of every component. With a `staleReason`, they have not; see `markStale`. */
  release(eligible: ReadonlySet<QueryHandler>, staleReason?: string): void
  fail(failure: MessageFailure): void
}

interface Ranked {
  readonly handler: QueryHandler
  readonly reached: Reached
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
    let eligible: ReadonlySet<QueryHandler>
    let latest: readonly ConsumerView[] = []
    const reasonToWait = (views: readonly ConsumerView[], head: number) => {
      latest = views
      const applications = rank(query, position === 0 ? [] : views)
      if (applications.length === 0) return `query ${name} has no handler`
      const isCurrent = ({ reached }: Ranked) => reached.position >= (position ?? head)
      eligible = new Set(
        applications.flatMap(ranked => ranked.filter(isCurrent).map(({ handler }) => handler))
      )
      // A query goes to every application, and leaving one out would silently drop a part of the result.
      return applications.map(([best]) => best!).find(best => !isCurrent(best))?.reached.reason
    }
    const releaseStale = (reason: string) => {
      const leastBehind = rank(query, latest).flatMap(ranked =>
        ranked.filter(({ reached }) => reached.position === ranked[0]!.reached.position)
      )
      if (leastBehind.length === 0) query.fail(noHandlerFailure(name))
      else query.release(new Set(leastBehind.map(({ handler }) => handler)), reason)
    }
    const ruleTimeoutMs = Math.min(...rules.map(rule => rule.timeoutMs))
    const timeoutMs = Math.min(query.timeoutMs ?? ruleTimeoutMs, ruleTimeoutMs)
    // At its own timeout, the caller no longer waits for an answer.
    const mayBeStale = timeoutMs !== query.timeoutMs && rules.every(({ onTimeout }) => onTimeout === 'stale')
    return this.waits().start({
      context,
      selectors: rules,
      timeoutMs,
      memory,
      heldBytes,
      reasonToWait,
      done: failure => (failure === undefined ? query.release(eligible) : query.fail(failure)),
      giveUp: mayBeStale ? releaseStale : undefined
    })
  }

  #rulesFor(context: string, name: string): readonly ConsistencyRule[] {
    return this.served
      .rules(context)
      .consistency.filter(({ queries }) => queries.some(pattern => matchesName(pattern, name)))
  }
}

/** Returns a copy of a `QueryResponse` that tells the caller why it may be stale. */
export function markStale(response: Buffer, reason: string): Buffer {
  return withMetaDataText(response, STALE_KEY, reason)
}

/** Returns the handlers of each application, from the most current one down. The consumer that is furthest behind counts for each. */
function rank(query: HeldQuery, views: readonly ConsumerView[]): Ranked[][] {
  const handlers = Array.from(query.candidates(), ({ stream }) => stream)
  const unconstrained: Reached = { position: Number.MAX_SAFE_INTEGER, reason: '' }
  return Array.from(Map.groupBy(handlers, ({ componentName }) => componentName).values(), instances => {
    const byView = views.map(view => view.of(instances))
    const slowestOf = (i: number) =>
      byView.reduce((min, all) => (all[i]!.position < min.position ? all[i]! : min), unconstrained)
    return instances
      .map((handler, i) => ({ handler, reached: slowestOf(i) }))
      .sort((one, other) => other.reached.position - one.reached.position)
  })
}

/** Returns NaN for an invalid position. The search for the key's bytes spares other queries the decoding of their metadata. */
function positionIn(request: Buffer): number | undefined {
  const metaData = request.includes(POSITION_KEY_BYTES) ? scanRequestMetaData(request) : undefined
  return metaData?.has(POSITION_KEY)
    ? Number(/^\d{1,15}$/.exec(metaData.get(POSITION_KEY) ?? '')?.[0])
    : undefined
}
