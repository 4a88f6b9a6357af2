import { rpcs } from '../../wire/generated/rpcs.js'
import type {
  Appended,
  AppendOptions,
  BatchHandler,
  Decision,
  ReadOptions,
  ScheduleOptions,
  Sourced,
  StreamOptions,
  SubscribeOptions
} from '../api.js'
import { outsideCommand } from '../calls/current-command.js'
import { Backoff, isTransient, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import {
  checkArray,
  checkFunction,
  checkInteger,
  checkName,
  checkObject,
  checkOptions,
  invalid
} from '../check.js'
import { ConflictError, OutcomeUnknownError } from '../errors.js'
import { MESSAGE_MEMBERS } from '../messages.js'
import type { Abortable, AggregateEvent, Criteria, NewEvent, Snapshot, StoredEvent } from '../types.js'
import { Append } from './append.js'
import { encodeCriteria } from './criteria.js'
import { Reader } from './reader.js'
import { type Key, Receipts } from './receipts.js'
import { cancelSchedule, schedule } from './schedules.js'
import { Subscription } from './subscription.js'
import { toClassicEvent, toTransaction } from './transaction.js'

/** Implements `Events`, which documents the methods. It checks the arguments, and leaves the calls to the other files here. */
export class EventsClient {
  readonly #reader: Reader
  readonly #receipts: Receipts

  constructor(private readonly session: Session) {
    this.#reader = new Reader(session)
    this.#receipts = new Receipts(session, this.#reader)
  }

  async append(events: readonly NewEvent[], options: AppendOptions = {}): Promise<Appended> {
    const { idempotencyKey } = checkOptions(options, 'condition', 'idempotencyKey')
    return this.#append(events, options, explicitKey(idempotencyKey, false))
  }

  #append(
    events: readonly NewEvent[],
    { condition, signal }: AppendOptions,
    key: Key | undefined
  ): Promise<Appended> {
    const transaction = toTransaction(this.session, events, condition)
    return this.session.track(new Append(this.session, this.#receipts, transaction, { key, signal }).run())
  }

  async decide<State>(decision: Decision<State>): Promise<Appended> {
    checkOptions(decision, 'criteria', 'initial', 'evolve', 'decide', 'attempts', 'idempotencyKey')
    checkFunction('evolve', decision.evolve)
    checkFunction('decide', decision.decide)
    return this.session.track(this.#decide(decision, checkInteger('attempts', decision.attempts ?? 10, 1)))
  }

  async #decide<State>(decision: Decision<State>, attempts: number): Promise<Appended> {
    const { criteria, initial, evolve, decide, signal } = decision
    const key = explicitKey(decision.idempotencyKey, true)
    const backoff = new Backoff(this.session, signal)
    for (let attempt = 1; ; attempt++) {
      let state = typeof initial === 'function' ? (initial as () => State)() : structuredClone(initial)
      const history = this.source(criteria, { signal })
      for await (const event of history) state = evolve(state, event)
      const { marker } = history
      // Looked up after the read, so that `decide` never sees the events of its own request.
      const earlier = key && (await this.#receipts.find(key.key, signal))
      if (earlier !== undefined) return earlier
      const events = checkArray('The result of decide', await decide(state))
      if (events.length === 0) return { ids: [], marker }
      try {
        return await this.#append(events, { condition: { criteria, marker }, signal }, key)
      } catch (error) {
        // `append` never mistakes its own success for a conflict, so deciding again cannot repeat a decision that was stored.
        if (!(error instanceof ConflictError) || attempt === attempts) throw error
      }
      await backoff.wait()
    }
  }

  source(criteria: Criteria, options: ReadOptions = {}): Sourced {
    const { from = 0, signal } = checkOptions(options, 'from')
    return this.#reader.source(encodeCriteria(criteria), checkInteger('from', from), signal)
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

  schedule(event: NewEvent, options: ScheduleOptions): Promise<{ token: string }> {
    return this.session.track(schedule(this.session, event, options))
  }

  cancelSchedule(which: { key?: string; token?: string }, options: Abortable = {}): Promise<void> {
    return this.session.track(cancelSchedule(this.session, which, options))
  }

  async head(options: Abortable = {}): Promise<number> {
    return this.#reader.head(checkOptions(options).signal)
  }

  stream(options: StreamOptions = {}): AsyncIterable<StoredEvent> {
    const { from = 0, criteria, signal } = checkOptions(options, 'from', 'criteria')
    const encoded = criteria === undefined ? undefined : encodeCriteria(criteria)
    checkInteger('from', from)
    return {
      [Symbol.asyncIterator]: () =>
        encoded === undefined
          ? this.#reader.streamAll(from, signal)
          : this.#reader.streamMatching(encoded, from, signal)
    }
  }

  async subscribe(name: string, handle: BatchHandler, options: SubscribeOptions = {}): Promise<void> {
    return this.session.track(
      outsideCommand(() => new Subscription(this.session, name, handle, options).run())
    )
  }
}

function explicitKey(key: string | undefined, eventsMayDiffer: boolean): Key | undefined {
  return key === undefined
    ? undefined
    : { key: checkName('idempotencyKey', key), expiresAt: 0, eventsMayDiffer }
}
