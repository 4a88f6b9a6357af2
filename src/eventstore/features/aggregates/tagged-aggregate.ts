import { isAggregateType, readAggregateKey } from '../../../wire/index.js'
import { asEventOf } from '../../core/append/event-views.js'
import { withoutMark } from '../../core/append/stored-event.js'
import type { Pace } from '../../core/read/pace.js'
import type { Criteria } from '../../core/tags/criteria.js'
import { AGGREGATE_KEY, termOf } from '../../core/tags/terms.js'
import { firstRemainingSequence, readAggregateEvents } from './aggregate-reader.js'
import type { AggregateState, DeletedAggregates, EventSearch } from './aggregate-state.js'

export interface AggregateEvent {
  readonly token: number
  readonly stored: Buffer
  /** As an `Event` of event.proto that names this aggregate. */
  readonly event: Buffer
}

/**
 * One aggregate of a DCB context, as it is when this object is created. Its classic events, from before a conversion, keep their sequence
 * numbers and are in the index of aggregates. Later ones are found by tag, and their tokens are their sequence numbers. No classic number is
 * above the token of its event, so the numbers rise throughout.
 */
export class TaggedAggregate {
  readonly id: Buffer
  readonly head: number
  /** Token from which events are found by tag. */
  readonly start: number

  constructor(
    private readonly state: AggregateState,
    private readonly aggregateId: string,
    private readonly pace: Pace
  ) {
    this.id = Buffer.from(aggregateId)
    this.head = state.context.segments.nextToken
    this.start = state.classicEnd ?? this.head
  }

  /**
   * The events with `from` ≤ token < `to` that are found by tag. Pieces are those of `TagSearch`. Fails with AXONIQ-9000 if retention has
   * deleted one of them, unless they are to be skipped.
   */
  async *events(
    from: number,
    to: number,
    deleted: 'fail' | 'skip' = 'fail'
  ): AsyncGenerator<AggregateEvent[]> {
    const types = await this.types()
    const onDeleted = async (at: number) => {
      const token = deleted === 'fail' ? await this.#lastDeleted(types, at) : undefined
      if (token !== undefined) throw this.#tombstones.readError(`aggregate ${this.aggregateId}`, token)
    }
    if (types[0] === undefined) return await onDeleted(Math.max(from, this.start))
    const name = { type: types[0], id: this.id }
    for await (const found of this.#search(types).events(
      Math.max(from, this.start),
      Math.min(to, this.head),
      onDeleted
    ))
      yield found.map(({ token, event }) => ({ token, stored: event, event: asEventOf(name, event, token) }))
  }

  /** Its remaining events from this token on. It finds the classic ones by tag too, because the index of aggregates knows no tokens. */
  async *withTokens(from: number): AsyncGenerator<AggregateEvent[]> {
    for await (const found of this.#search([]).events(from, this.start))
      yield found.map(({ token, event }) => ({ token, stored: event, event }))
    yield* this.events(from, this.head, 'skip')
  }

  /** −1 for an unknown aggregate. Deleted events count. */
  async highestSequence(): Promise<number> {
    return (await this.lastToken(await this.types(), this.start)) ?? this.highestClassic()
  }

  /** Token of its last event at or after `from` that is found by tag, even if that is deleted. */
  async lastToken(types: readonly Buffer[], from: number): Promise<number | undefined> {
    const at = Math.max(from, this.start)
    return (await this.#search(types).last(at, this.head)) ?? this.#lastDeleted(types, at)
  }

  /** Whether it has or had an event with `from` ≤ token < `to` that is found by tag. Among deleted events, `to` is not exact. */
  async hasTagged(types: readonly Buffer[], from: number, to: number): Promise<boolean> {
    return (
      ((await this.#search(types).first(from, to)) ?? (await this.#lastDeleted(types, from))) !== undefined
    )
  }

  /** Whether one of its events has this sequence number. */
  async has(sequence: number): Promise<boolean> {
    if (sequence < this.start) return sequence <= (await this.highestClassic())
    return this.hasTagged(await this.types(), sequence, Math.min(sequence + 1, this.head))
  }

  /** The sequence number of its last classic event; −1 when it has none. */
  async highestClassic(): Promise<number> {
    return this.start === 0 ? -1 : this.state.highestClassic(this.aggregateId)
  }

  /** The keys of its tags. A read names no type, so every key counts until an aggregate call has stated one. */
  async types(): Promise<Buffer[]> {
    const stated = await this.statedTypes()
    if (stated.length > 0) return stated
    const range = { from: this.start, to: this.head, pace: this.pace }
    const remaining = await this.state.needs.dcb.keysWithValue(this.id, range)
    const deleted = await this.#tombstones.keysWithValue(this.id, this.start)
    return distinct([...remaining, ...deleted])
      .filter(isAggregateType)
      .sort(Buffer.compare)
  }

  /** The types of its last classic event, of the first one that an aggregate call has appended since, and of the last deleted one. */
  async statedTypes(): Promise<Buffer[]> {
    const events = [await this.#search([]).firstEvent(this.start, this.head), await this.#lastClassic()]
    const types = events.map(event => event && readAggregateKey(withoutMark(event))?.type)
    if (this.#tombstones.areInForce) types.push(await this.#tombstones.aggregateType(this.id))
    return distinct(types.filter(type => type !== undefined))
  }

  get #tombstones(): DeletedAggregates {
    return this.state.needs.retention.tombstones
  }

  /** Matches what aggregate calls have appended to it, and the events that have its identifier under one of these keys. */
  #criteria(types: readonly Buffer[]): Criteria {
    return [AGGREGATE_KEY, ...types].map(key => ({ tags: [termOf(this.id, key)], names: [] }))
  }

  #search(types: readonly Buffer[]): EventSearch {
    return this.state.needs.dcb.search(this.#criteria(types), this.pace)
  }

  /** Must follow the search of the remaining events, so that it covers those that were deleted meanwhile. */
  #lastDeleted(types: readonly Buffer[], from: number): Promise<number | undefined> | undefined {
    if (from >= this.state.context.segments.firstToken) return undefined
    return this.#tombstones.lastMatch(this.#criteria(types), from, this.pace)
  }

  /** Undefined when there is none, or retention has deleted it. */
  async #lastClassic(): Promise<Buffer | undefined> {
    const last = await this.highestClassic()
    if (last < 0 || last < (await firstRemainingSequence(this.state.context, this.aggregateId)))
      return undefined
    const request = { aggregateId: this.aggregateId, from: last, to: last }
    for await (const [event] of readAggregateEvents(this.state.context, request))
      if (event !== undefined) return event
    return undefined
  }
}

/** Each type once. */
export function distinct(types: readonly Buffer[]): Buffer[] {
  return [...new Map(types.map(type => [type.toString('latin1'), type])).values()]
}
