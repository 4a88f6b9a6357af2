/** Definitions of projections and subscriptions. They are plain data, which `Events.start` runs (ADR 65). */

import { checkFunction, checkInteger, checkName, checkObject } from '../check.js'
import { type RetryOptions, type RetryPolicy, toRetryPolicy } from '../events/retry-policy.js'
import type { EventReader } from '../model/event.js'
import { type Handlers, type OneOrMore, withHandler } from '../model/handlers.js'
import type { Abortable, DataReadBy, Duration, StoredEvent, SubscribeOptions } from '../types.js'
import type { ProjectionStore } from './store.js'

const STREAM_OPTIONS = ['segments', 'policy', 'batchSize', 'parkWhen', 'retry'] as const

export interface SubscriptionOptions<TagKey = string>
  extends Pick<SubscribeOptions<TagKey>, 'from' | 'segments' | 'policy' | 'batchSize' | 'parkWhen'> {
  /** While a failed event waits, so do the later events of its sequence key. Without a `policy`, all later events do. */
  readonly retry?: RetryOptions | undefined
}

export interface ProjectionOptions<Transaction, TagKey = string>
  extends Omit<SubscriptionOptions<TagKey>, 'from'> {
  readonly store: ProjectionStore<Transaction>
  /** Each version is built from the first event, and needs tables of its own. Defaults to 1. */
  readonly version?: number | undefined
  /**
   * Creates the tables. It runs on one instance, when the database has no checkpoint of this version. If a running projection loses its
   * checkpoint, it rebuilds only if `setup` proves the tables new: it must succeed, and fail when it is repeated.
   */
  readonly setup?: ((transaction: Transaction, info: { readonly context: string }) => unknown) | undefined
}

/** `context` is the name of the event's context. `signal` is aborted when this instance is stopping, or has to give up the event's segment. */
export type EventHandler<Data, Context> = (
  data: Data,
  info: Context & { readonly event: StoredEvent; readonly context: string; readonly signal: AbortSignal }
) => unknown

/** A projection or a subscription. `Context` is what its handlers receive besides the event. */
export interface Processor<Context = unknown, TagKey extends string = never> {
  /** The id of its persistent stream. For a projection with a store, it includes the version, as in `orders-v2`. */
  readonly name: string
  readonly options: SubscriptionOptions & Partial<ProjectionOptions<unknown>> & { initial?(): unknown }
  readonly handlers: Handlers<EventHandler<unknown, unknown>>
  /** Returns a definition that also handles one or more types of event, which must have the tag of the policy. */
  on<Reader extends EventReader & { readonly tags?: ((data: never) => Record<TagKey, unknown>) | undefined }>(
    event: OneOrMore<Reader>,
    handle: EventHandler<DataReadBy<Reader>, Context>
  ): Processor<Context, TagKey>
}

/** What `Events.start` and `given` need from a process. */
export interface RunnableProcess extends Pick<Processor, 'name' | 'options' | 'handlers'> {
  /** The retry policies of its effects, by the type of their event. */
  readonly effects: ReadonlyMap<string, RetryPolicy>
}

export interface ReachedOptions extends Abortable {
  /** Defaults to 20 seconds. */
  readonly timeout?: Duration | undefined
}

export interface RunningProcessor {
  /**
   * Waits until the events before a marker have been handled or parked, by whichever instance. Without a marker, waits for all events that
   * have been acknowledged so far. With a `policy`, an event that waits for a retry holds up no marker but that of its own
   * append. At the timeout, throws AXONIQ-5006 with what is holding it up.
   */
  reached(marker?: number, options?: ReachedOptions): Promise<void>
  /**
   * Yields once at the start, and then within about 100 ms of each commit, by whichever instance. Commits that happen while the loop is busy
   * are merged. It ends when the signal is aborted or this instance stops. For a subscription, it yields whenever a segment has advanced.
   */
  commits(options?: Abortable): AsyncIterable<void>
  /** Lets the running handlers finish, acknowledges their events, and leaves the rest to the other instances. */
  stop(): Promise<void>
}

/** Defines a read model in memory. Every instance builds its own from the first event. Handlers change `state` in place. */
export function defineProjection<State extends object>(
  name: string,
  options: { readonly initial: () => State }
): Processor<{ readonly state: State }>
/** Defines a read model in a database. What a handler does through `transaction` takes effect exactly once. */
export function defineProjection<Transaction, TagKey extends string = never>(
  name: string,
  options: ProjectionOptions<Transaction, TagKey>
): Processor<{ readonly transaction: Transaction }, TagKey>
export function defineProjection(name: string, options: Processor['options']): Processor {
  checkName('name', name)
  if ('initial' in checkObject('options', options)) {
    checkFunction('initial', checkObject('options', options, ['initial']).initial)
    return define(name, options)
  }
  checkObject('options', options, ['store', 'version', 'setup', ...STREAM_OPTIONS])
  if (typeof options.store?.lock !== 'function')
    throw new TypeError('A projection needs a store, such as postgres(pool) or sqlite(db), or else initial')
  return define(`${name}-v${checkInteger('version', options.version ?? 1, 1)}`, options)
}

/** Defines handlers with side effects, such as sending mail. Each event is handled at least once, by one of the instances. */
export function defineSubscription<TagKey extends string = never>(
  name: string,
  options: SubscriptionOptions<TagKey> = {}
): Processor<unknown, TagKey> {
  return define(checkName('name', name), checkObject('options', options, ['from', ...STREAM_OPTIONS]))
}

function define(
  name: string,
  options: Processor['options'],
  handlers: Processor['handlers'] = new Map()
): Processor {
  if (options.parkWhen !== undefined) checkFunction('parkWhen', options.parkWhen)
  toRetryPolicy(options.retry)
  const on: Processor['on'] = (event, handle) =>
    define(name, options, withHandler(name, handlers, event, handle as EventHandler<unknown, unknown>))
  return { name, options, handlers, on }
}
