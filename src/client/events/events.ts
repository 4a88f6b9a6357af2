import { rpcs } from '../../wire/generated/rpcs.js'
import type {
  Appended,
  AppendOptions,
  BatchHandler,
  Decided,
  DecideOptions,
  Erasure,
  ReadOptions,
  ScheduleOptions,
  Sourced,
  StreamOptions
} from '../api.js'
import { isTransient, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import {
  checkArray,
  checkFunction,
  checkInteger,
  checkName,
  checkObject,
  checkOptions,
  checkString,
  invalid
} from '../check.js'
import { OutcomeUnknownError } from '../errors.js'
import { MESSAGE_MEMBERS } from '../messages.js'
import { detached, sending } from '../middleware/chain.js'
import { type Outcome, toAppended, toDecided } from '../model/decision.js'
import { type DefinedEvent, isDefined, resolveEvent } from '../model/event.js'
import { listStates, type State } from '../model/state.js'
import type { Host } from '../processes/steps.js'
import { createRunner } from '../projections/create-runner.js'
import type {
  Processor,
  ReachedOptions,
  RunnableProcess,
  RunningProcessor
} from '../projections/definition.js'
import type { Runner } from '../projections/runner.js'
import type {
  Abortable,
  AggregateEvent,
  Criteria,
  NewEvent,
  Snapshot,
  StoredEvent,
  SubscribeOptions
} from '../types.js'
import { Append } from './append.js'
import { encodeCriteria } from './criteria.js'
import { type Decide, DecisionRun, type DecisionServices } from './decision-run.js'
import { EntityCache } from './entity-cache.js'
import { type Erasable, erase } from './erase.js'
import { StateLoader } from './load.js'
import { Reader } from './reader.js'
import { explicitKey, type Key, Receipts } from './receipts.js'
import { RetryQueue } from './retry-queue.js'
import { cancelSchedule, schedule } from './schedules.js'
import { Subscription } from './subscription.js'
import { encodeCondition, toClassicEvent, toTransaction } from './transaction.js'
import { parsing } from './typed-reads.js'

type Appendable = NewEvent | DefinedEvent
type NamedStates = Readonly<Record<string, State>>

/** Implements `Events`, which documents the methods. It checks the arguments, and leaves the calls to the other files here. */
export class EventsClient {
  readonly #reader: Reader
  readonly #services: DecisionServices
  /** Lets concurrent calls of `reached` share their polls. */
  readonly #observers = new WeakMap<object, Runner>()

  constructor(
    private readonly session: Session,
    private readonly commands: Host['commands']
  ) {
    this.#reader = new Reader(session)
    const { entityCache } = session.options
    this.#services = {
      session,
      loader: new StateLoader(session, this.#reader),
      receipts: new Receipts(session, this.#reader),
      retries: new RetryQueue(session),
      cache: entityCache.maxBytes > 0 ? new EntityCache(session, entityCache) : undefined
    }
  }

  async append(events: readonly Appendable[], options: AppendOptions = {}): Promise<Appended> {
    const { idempotencyKey } = checkOptions(options, 'condition', 'idempotencyKey')
    const key = explicitKey(idempotencyKey, false)
    return toAppended(await this.#resolving(events, resolved => this.#append(resolved, options, key)))
  }

  /** Resolves the events that definitions have created. Plain events are passed on at once, before the caller can change them. */
  #resolving<T>(
    events: readonly Appendable[],
    send: (events: readonly NewEvent[]) => Promise<T>
  ): Promise<T> {
    if (!checkArray('events', events).some(isDefined)) return send(events as readonly NewEvent[])
    return this.session.track(Promise.all(events.map(resolveEvent)).then(send))
  }

  #append(
    events: readonly NewEvent[],
    { condition, signal }: AppendOptions,
    key: Key | undefined
  ): Promise<Outcome> {
    const { session } = this
    const append = (sent: readonly NewEvent[]) => {
      const transaction = toTransaction(
        session,
        sent,
        condition === undefined ? undefined : encodeCondition(condition)
      )
      return new Append(session, this.#services.receipts, transaction, { key, signal }).run()
    }
    return session.track(sending(session, 'append', events, append))
  }

  async decide(states: NamedStates, decide: Decide, options: DecideOptions = {}): Promise<Decided> {
    const { result } = checkOptions(options, 'attempts', 'idempotencyKey', 'result')
    if (result !== undefined) checkFunction('result', result)
    const outcome = await this.session.track(new DecisionRun(this.#services, states, decide, options).run())
    // An empty list of events would pass for a decision to do nothing.
    if (outcome.isRepeat && outcome.ids.length === 0)
      throw new OutcomeUnknownError(
        `An earlier request with this idempotency key has stored its events before position ${outcome.marker}, but they could not be read. Repeat the request`
      )
    return toDecided(outcome, options)
  }

  async load(states: NamedStates, options: Abortable = {}): Promise<unknown> {
    const { list, byName } = listStates(states)
    const { signal } = checkOptions(options)
    const criteria = list.map(state => encodeCriteria(state.criteria))
    return byName((await this.#services.loader.load({ states: list, criteria, signal })).values)
  }

  source(criteria: Criteria, options: ReadOptions = {}): Sourced {
    const { from = 0, signal } = checkOptions(options, 'from')
    const stored = this.#reader.source(encodeCriteria(criteria), checkInteger('from', from), signal)
    return {
      ...parsing(criteria, { [Symbol.asyncIterator]: () => stored[Symbol.asyncIterator]() }),
      get marker() {
        return stored.marker
      }
    }
  }

  aggregate(
    id: string,
    options: ReadOptions & { readonly snapshot?: boolean } = {}
  ): AsyncIterable<AggregateEvent | Snapshot> {
    const { from = 0, snapshot = false, signal } = checkOptions(options, 'from', 'snapshot')
    checkName('id', id)
    if (checkInteger('from', from) > 0 && snapshot)
      throw invalid('from', 'omitted in a read with a snapshot', from)
    return { [Symbol.asyncIterator]: () => this.#reader.aggregate(id, from, snapshot, signal) }
  }

  async saveSnapshot(snapshot: NewEvent, options: Abortable = {}): Promise<void> {
    const { session } = this
    const { signal } = checkOptions(options)
    const event = toClassicEvent(session, 'snapshot', snapshot, [...MESSAGE_MEMBERS, 'aggregate'])
    checkObject('snapshot.aggregate', snapshot.aggregate!)
    // Storing the same snapshot twice is harmless.
    const isRetryable = (error: unknown) => isTransient(error) || error instanceof OutcomeUnknownError
    await session.track(
      retrying(new TimedRetry(session, signal, isRetryable), async () => {
        const call = await session.open(rpcs.EventStore.AppendSnapshot, signal)
        call.write(event)
        await call.response()
      })
    )
  }

  schedule(event: Appendable, options: ScheduleOptions): Promise<{ token: string }> {
    const { session } = this
    return this.#resolving([event], resolved =>
      session.track(sending(session, 'schedule', resolved, ([sent]) => schedule(session, sent!, options)))
    )
  }

  cancelSchedule(which: { key?: string; token?: string }, options: Abortable = {}): Promise<void> {
    return this.session.track(cancelSchedule(this.session, which, options))
  }

  erase(
    tag: Record<string, string>,
    events: readonly (Erasable | RunnableProcess)[],
    options: Abortable = {}
  ): Promise<Erasure> {
    return this.session.track(
      erase(this.session, tag, events, options).finally(() => this.#services.cache?.clear())
    )
  }

  async head(options: Abortable = {}): Promise<number> {
    return this.#reader.head(checkOptions(options).signal)
  }

  stream(options: StreamOptions = {}): AsyncIterable<StoredEvent> {
    const { from = 0, criteria } = checkOptions(options, 'from', 'criteria', 'history', 'onPosition')
    checkString('history', options.history ?? '')
    if (options.onPosition !== undefined) checkFunction('onPosition', options.onPosition)
    const encoded = 'criteria' in options ? encodeCriteria(criteria!) : undefined
    checkInteger('from', from)
    return parsing(criteria ?? 'all', {
      [Symbol.asyncIterator]: () =>
        encoded === undefined
          ? this.#reader.streamAll(options)
          : this.#reader.streamMatching(encoded, options)
    })
  }

  async start(definition: Processor | RunnableProcess, options: Abortable = {}): Promise<RunningProcessor> {
    const { signal } = checkOptions(options)
    return detached(() => this.#createRunner(definition).start(signal))
  }

  async reached(
    definition: Processor | RunnableProcess,
    marker?: number,
    options?: ReachedOptions
  ): Promise<void> {
    const runner = this.#observers.get(definition) ?? this.#createRunner(definition)
    if (definition.options.initial !== undefined)
      throw new TypeError(`${definition.name} is in memory. Call reached() on the result of start()`)
    this.#observers.set(definition, runner)
    return runner.reached(marker, options)
  }

  #createRunner(definition: Processor | RunnableProcess): Runner {
    const { session, commands } = this
    const host: Host = {
      events: this as unknown as Host['events'],
      commands,
      clock: session.options.clock,
      closing: session.closing,
      report: error => session.report(error)
    }
    return createRunner(session, this.#reader, definition, host)
  }

  async subscribe(name: string, handle: BatchHandler, options: SubscribeOptions = {}): Promise<void> {
    return this.session.track(detached(() => new Subscription(this.session, name, handle, options).run()))
  }
}
