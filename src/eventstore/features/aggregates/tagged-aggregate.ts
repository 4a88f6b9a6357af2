import { isValidAggregateType, readAggregateKey } from '../../../wire/index.js'
import { asAggregateEvent, withoutFormatByte } from '../../core/append/stored-event.js'
import type { AggregateRun } from '../../core/index/extent-index.js'
import type { TimeSlicer } from '../../core/pacing/time-slicer.js'
import { aggregateFormat, type EventBatch, takeMessages } from '../../core/read/event-batch.js'
import type { Criteria } from '../../core/tags/criteria.js'
import { AGGREGATE_TAG_KEY, encodeTerm } from '../../core/tags/terms.js'
import { firstRemainingSequence, readAggregateEvents } from './aggregate-reader.js'
import type { AggregateState, AggregateTombstones, EventSearch } from './aggregate-state.js'

/** An event of an aggregate in a DCB context. */
export interface AggregateEvent {
  readonly token: number
  readonly stored: Buffer
  /** The event, encoded as an event.proto `Event` of this aggregate. */
  readonly event: Buffer
}

/**
 * A point-in-time view of one aggregate in a DCB context. Classic events, stored before the context was converted, keep their sequence
 * numbers and are found through the aggregate index. Later events are found by tag and use their token as their sequence number. A classic
 * sequence number never exceeds its event's token, so the numbers increase across the boundary.
 */
export class TaggedAggregate {
  readonly id: Buffer
  readonly head: number
  /** Events at or after this token are looked up by tag. Earlier events are classic. */
  readonly start: number

  constructor(
    private readonly state: AggregateState,
    private readonly aggregateId: string,
    private readonly slicer: TimeSlicer
  ) {
    this.id = Buffer.from(aggregateId)
    this.head = state.context.segments.nextToken
    this.start = state.classicEnd ?? this.head
  }

  /**
   * Looks up the events with `from` ≤ token < `to` by tag, and yields them as `Event` messages of event.proto, like `TagSearch.batches`.
   * Throws AXONIQ-9000 if retention has deleted any of them.
   */
  async *batches(from: number, to: number): AsyncGenerator<EventBatch> {
    const types = await this.types()
    const onDeleted = async (at: number) => {
      const token = await this.#lastDeleted(types, at)
      if (token !== undefined) throw this.#tombstones.readError(`aggregate ${this.aggregateId}`, token)
    }
    if (types[0] === undefined) return await onDeleted(Math.max(from, this.start))
    const format = aggregateFormat({ type: types[0], id: this.id })
    yield* this.#search(types).batches(format, Math.max(from, this.start), Math.min(to, this.head), onDeleted)
  }

  /** Yields the remaining events, starting at `from`. Even classic events are looked up by tag, as the aggregate index has no tokens. */
  async *withTokens(from: number): AsyncGenerator<AggregateEvent[]> {
    for await (const found of this.#search([]).events(from, this.start))
      yield found.map(({ token, event }) => ({ token, stored: event, event }))
    const types = await this.types()
    if (types[0] === undefined) return
    const key = { type: types[0], id: this.id }
    for await (const found of this.#search(types).events(Math.max(from, this.start), this.head))
      yield found.splice(0).map(({ token, event: stored }) => ({
        token,
        stored,
        event: asAggregateEvent(key, stored, token)
      }))
  }

  /** Returns the highest sequence number, including deleted events, or −1 if the aggregate is unknown. */
  async highestSequence(): Promise<number> {
    return (await this.lastToken(await this.types(), this.start)) ?? this.highestClassicSequence()
  }

  /** Returns the token of the aggregate's last tagged event at or after `from`. Deleted events count too. */
  async lastToken(types: readonly Buffer[], from: number): Promise<number | undefined> {
    const at = Math.max(from, this.start)
    return (await this.#search(types).last(at, this.head)) ?? this.#lastDeleted(types, at)
  }

  /** Returns whether the aggregate has a tagged event with `from` ≤ token < `to`. A deleted event counts even if it is beyond `to`. */
  async hasTagged(types: readonly Buffer[], from: number, to: number): Promise<boolean> {
    return (
      ((await this.#search(types).first(from, to)) ?? (await this.#lastDeleted(types, from))) !== undefined
    )
  }

  /** Returns whether the aggregate has an event with this sequence number. */
  async has(sequence: number): Promise<boolean> {
    if (sequence < this.start) return sequence <= (await this.highestClassicSequence())
    return this.hasTagged(await this.types(), sequence, Math.min(sequence + 1, this.head))
  }

  /** Returns the sequence number of the last classic event, or −1 if there is none. */
  async highestClassicSequence(): Promise<number> {
    return this.start === 0 ? -1 : this.state.highestClassicSequence(this.aggregateId)
  }

  /**
   * Returns the tag keys that identify this aggregate's events. These are the types declared by appends through the aggregate API. Read
   * requests carry no type, so if none has been declared, every key that has the aggregate id as its value is used.
   */
  async types(): Promise<Buffer[]> {
    const declared = await this.declaredTypes()
    if (declared.length > 0) return declared
    const range = { from: this.start, to: this.head, slicer: this.slicer }
    const remaining = await this.state.deps.dcb.keysWithValue(this.id, range)
    const deleted = await this.#tombstones.keysWithValue(this.id, this.start)
    return distinctTypes([...remaining, ...deleted])
      .filter(isValidAggregateType)
      .sort(Buffer.compare)
  }

  /**
   * Returns the declared types of this aggregate. They are those of three events: the last classic event, the first DCB event that was
   * appended through the aggregate API, and the last deleted event.
   */
  async declaredTypes(): Promise<Buffer[]> {
    const types = await (this.state.deps.dcb.indexesExpiredEvents
      ? this.#indexedTypes()
      : this.#storedTypes())
    if (this.#tombstones.areRelevant) types.push(await this.#tombstones.aggregateType(this.id))
    return distinctTypes(types.filter(type => type !== undefined))
  }

  /** Reads the types of the first DCB event and the last classic event from those events. */
  async #storedTypes(): Promise<(Buffer | undefined)[]> {
    const events = [await this.#search([]).firstEvent(this.start, this.head), await this.#lastClassic()]
    return events.map(event => event && readAggregateKey(withoutFormatByte(event))?.type)
  }

  /** Like `#storedTypes`, but from the tag index. That is slower, but works while the events are offloaded and no SECONDARY is running. */
  async #indexedTypes(): Promise<(Buffer | undefined)[]> {
    const search = this.#search([])
    const run = await this.#lastClassicRun()
    const types: (Buffer | undefined)[] = []
    for (const token of [
      await search.first(this.start, this.head),
      run && (await search.last(run.extent, this.start))
    ])
      if (token !== undefined)
        types.push(await this.state.deps.dcb.aggregateType(this.id, token, this.slicer))
    return types
  }

  async #lastClassicRun(): Promise<AggregateRun | undefined> {
    const last = await this.highestClassicSequence()
    return last < 0 ? undefined : (await this.state.context.index.runs(this.aggregateId, last)).at(-1)
  }

  get #tombstones(): AggregateTombstones {
    return this.state.deps.retention.tombstones
  }

  /** Matches events appended through the aggregate API, and events tagged with the aggregate's id under one of these keys. */
  #criteria(types: readonly Buffer[]): Criteria {
    return [AGGREGATE_TAG_KEY, ...types].map(key => ({ tags: [encodeTerm(this.id, key)], names: [] }))
  }

  #search(types: readonly Buffer[]): EventSearch {
    return this.state.deps.dcb.search(this.#criteria(types), this.slicer, true)
  }

  /** Looks up the last deleted event. Call this after searching the remaining events, because retention may delete some in the meantime. */
  #lastDeleted(types: readonly Buffer[], from: number): Promise<number | undefined> | undefined {
    if (from >= this.state.context.segments.firstToken) return undefined
    return this.#tombstones.lastMatch(this.#criteria(types), from, this.slicer)
  }

  /** Returns the last classic event, or undefined if there is none or retention has deleted it. */
  async #lastClassic(): Promise<Buffer | undefined> {
    const last = await this.highestClassicSequence()
    if (last < 0 || last < (await firstRemainingSequence(this.state.context, this.aggregateId)))
      return undefined
    if (this.slicer.beforeRead && this.state.deps.retention.expiredBefore > 0)
      await this.slicer.beforeRead((await this.#lastClassicRun())!.extent)
    const request = { aggregateId: this.aggregateId, from: last, to: last }
    for await (const batch of readAggregateEvents(this.state.context, request))
      if (batch.count > 0) return takeMessages(batch)[0]
    return undefined
  }
}

/** Returns copies, because a type is a slice of its event and would keep all of that in memory. */
export function distinctTypes(types: readonly Buffer[]): Buffer[] {
  return [...new Map(types.map(type => [type.toString('latin1'), type])).values()].map(type =>
    Buffer.from(type)
  )
}
