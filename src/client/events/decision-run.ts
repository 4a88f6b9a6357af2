/** One call of `decide`: it reads, decides and appends until the append's condition holds. */
import type { DecideOptions } from '../api.js'
import { Backoff } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { checkArray, checkFunction, checkInteger } from '../check.js'
import { ConflictError, hasCode, OutcomeUnknownError, UnavailableError } from '../errors.js'
import { sending } from '../middleware/chain.js'
import type { Outcome } from '../model/decision.js'
import { type DefinedEvent, isDefined, resolveEvent } from '../model/event.js'
import { isPromise } from '../model/schema.js'
import { initialOf, listStates, type State } from '../model/state.js'
import type { Awaitable, NewEvent } from '../types.js'
import { Append } from './append.js'
import { type EncodedCriteria, encodeCriteria, keyOf, unionOf } from './criteria.js'
import type { Basis, EntityCache } from './entity-cache.js'
import type { Loaded, StateLoader } from './load.js'
import { explicitKey, type Key, type Receipts } from './receipts.js'
import { changedKeys, type RetryQueue } from './retry-queue.js'
import { taggedEventsOf, toTransaction } from './transaction.js'

const GENERATION_ENDED = 'AXONIQ-2021'

export type Decide = (values: unknown) => Awaitable<readonly (NewEvent | DefinedEvent)[]>

/** What the decisions of one client share. */
export interface DecisionServices {
  readonly session: Session
  readonly loader: StateLoader
  readonly receipts: Receipts
  readonly retries: RetryQueue
  readonly cache: EntityCache | undefined
}

interface Conflict {
  readonly conflict: ConflictError
  /** See `changedKeys`. */
  readonly keys: string[]
}

export class DecisionRun {
  readonly #states: readonly State[]
  readonly #byName: (values: readonly unknown[]) => unknown
  readonly #criteria: readonly EncodedCriteria[]
  readonly #attempts: number
  readonly #key: Key | undefined
  readonly #signal: AbortSignal | undefined
  /** Undefined if the decision does not use the cache, or no longer. */
  #cacheKeys: readonly string[] | undefined
  /** Whether the last append may be stored. The error that is caught cannot say so, because middleware may throw after a success. */
  #mayHaveStored = false

  constructor(
    private readonly services: DecisionServices,
    states: Readonly<Record<string, State>>,
    private readonly decide: Decide,
    options: DecideOptions
  ) {
    const { list, byName } = listStates(states)
    checkFunction('decide', decide)
    this.#states = list
    this.#byName = byName
    this.#attempts = checkInteger('attempts', options.attempts ?? 10, 1)
    this.#key = explicitKey(options.idempotencyKey, true)
    this.#signal = options.signal
    this.#criteria = list.map(state => encodeCriteria(state.criteria))
    if (services.cache !== undefined && list.every(state => state.snapshot === undefined))
      this.#cacheKeys = this.#criteria.map(keyOf)
  }

  async run(): Promise<Outcome> {
    const { session, retries } = this.services
    let outcome = (this.#cacheKeys && (await this.#attemptUnread(this.#cacheKeys))) ?? (await this.#attempt())
    const backoff = new Backoff(session, this.#signal)
    for (let conflicts = 1; 'conflict' in outcome; conflicts++) {
      if (conflicts === this.#attempts) throw outcome.conflict
      await backoff.wait()
      outcome = await retries.run(outcome.keys, this.#signal, () => this.#attempt())
    }
    return outcome
  }

  /**
   * Decides from cached entities. Only a successful append proves that they were current, so anything else returns undefined: a rejection,
   * a decision without events, or one whose events are refused must be made again after a read.
   */
  async #attemptUnread(cacheKeys: readonly string[]): Promise<Outcome | undefined> {
    this.#signal?.throwIfAborted()
    // A retry has to read first, so it would lose every time against decisions that do not.
    if (this.services.retries.has(cacheKeys)) return undefined
    const basis = this.services.cache!.find(cacheKeys)
    if (basis === undefined) return undefined
    try {
      const events = await this.#eventsFor(await this.#fold(basis))
      const outcome = events.length === 0 ? undefined : await this.#append(events, basis.marker, basis)
      return outcome === undefined || 'conflict' in outcome ? undefined : outcome
    } catch (error) {
      // An outage has used up the retry timeout already.
      if (this.#mayHaveStored || error instanceof UnavailableError) throw error
      return undefined
    }
  }

  async #attempt(): Promise<Outcome | Conflict> {
    const { receipts } = this.services
    const { loaded, basis } = await this.#load()
    const { values, marker } = loaded
    // Looked up after the read, so that `decide` never sees the events of its own request.
    const receipt = this.#key && (loaded.receipt ?? (await receipts.find(this.#key.key, this.#signal)))
    if (receipt?.isRepeat) return receipts.outcomeOf(receipt)
    const events = await this.#eventsFor(values)
    if (events.length === 0) return { ids: [], marker, readEvents: () => [] }
    const outcome = await this.#append(events, marker, basis)
    if (outcome !== undefined) return outcome
    // Without the cache, the append names no generation, so a series of erasures cannot keep the decision from finishing.
    this.#cacheKeys = undefined
    return this.#attempt()
  }

  /** Reads the states, and caches their events if that is possible. */
  async #load(): Promise<{ loaded: Loaded; basis?: Basis }> {
    const { loader, cache } = this.services
    const empty = this.#cacheKeys && cache!.begin(this.#cacheKeys)
    const known = empty?.generation.id
    let loaded: Loaded
    try {
      loaded = await loader.load({
        states: this.#states,
        criteria: this.#criteria,
        signal: this.#signal,
        idempotencyKey: this.#key?.key,
        generation: known,
        entities: empty?.entities
      })
    } catch (error) {
      if (!known || !hasCode(error, GENERATION_ENDED)) throw error
      cache!.end(empty!)
      this.#cacheKeys = undefined
      return this.#load()
    }
    if (empty === undefined) return { loaded }
    // Whatever has answered may not enforce a generation either.
    if (!loaded.generation) cache!.end(empty)
    // Of several first reads, only one can start the generation, because an erasure may lie between them.
    if (!loaded.generation || (known === '' && empty.generation.id !== '')) return { loaded }
    const basis = { entities: loaded.entities!, generation: empty.generation }
    cache!.put(basis, loaded.marker, loaded.generation)
    return basis.generation.id === '' ? { loaded } : { loaded, basis }
  }

  async #fold({ entities }: Basis): Promise<unknown[]> {
    const values: unknown[] = []
    for (const [i, state] of this.#states.entries()) {
      let value = initialOf(state)
      for (const event of entities[i]!.events()) {
        value = state.evolve(value, event)
        if (isPromise(value)) value = await value
      }
      values.push(value)
    }
    return values
  }

  async #eventsFor(values: readonly unknown[]): Promise<readonly NewEvent[]> {
    const events = checkArray('The result of decide', await this.decide(this.#byName(values)))
    return events.some(isDefined) ? Promise.all(events.map(resolveEvent)) : (events as readonly NewEvent[])
  }

  /** Returns undefined if nothing was stored because the generation of `basis` has ended. */
  async #append(
    events: readonly NewEvent[],
    marker: number,
    basis: Basis | undefined
  ): Promise<Outcome | Conflict | undefined> {
    const { session, receipts, cache } = this.services
    const condition = {
      criterion: unionOf(this.#criteria),
      consistencyMarker: marker,
      generation: basis?.generation.id
    }
    try {
      return await sending(session, 'append', events, async sent => {
        const transaction = toTransaction(session, sent, condition)
        const append = new Append(session, receipts, transaction, { key: this.#key, signal: this.#signal })
        this.#mayHaveStored = true
        const outcome = await append.run().catch((error: unknown) => {
          this.#mayHaveStored = error instanceof OutcomeUnknownError || hasCode(error, 'AXONIQ-6101')
          throw error
        })
        const { generationId } = append
        if (basis && generationId)
          cache!.extend(basis, this.#criteria, {
            events: taggedEventsOf(transaction),
            marker: outcome.marker!,
            generationId
          })
        return outcome
      })
    } catch (error) {
      if (this.#mayHaveStored) throw error
      // `Append` never mistakes its own success for a conflict, so deciding again cannot repeat a decision that was stored.
      if (error instanceof ConflictError)
        return { conflict: error, keys: changedKeys(this.#criteria, events) }
      if (basis === undefined || !hasCode(error, GENERATION_ENDED)) throw error
      cache!.end(basis)
      return undefined
    }
  }
}
