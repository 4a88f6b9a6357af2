import { aggregateOf, isAggregateType } from '../../../wire/index.js'
import { asEventOf } from '../../append/event-views.js'
import { withoutMark } from '../../append/stored-event.js'
import type { ContextState } from '../../context-state.js'
import type { Pace } from '../dcb/pace.js'
import { keysWithValue } from '../dcb/tag-keys.js'
import { TagSearch } from '../dcb/tag-search.js'
import { AGGREGATE_KEY, termOf } from '../dcb/terms.js'
import { readAggregateEvents } from './aggregate-reader.js'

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
    private readonly state: ContextState,
    private readonly aggregateId: string,
    private readonly pace: Pace
  ) {
    this.id = Buffer.from(aggregateId)
    this.head = state.segments.nextToken
    this.start = state.parts.aggregates.classicEnd ?? this.head
  }

  /** The events with `from` ≤ token < `to` that are found by tag. Pieces are those of `TagSearch`. */
  async *events(from: number, to: number): AsyncGenerator<AggregateEvent[]> {
    const types = await this.types()
    if (types[0] === undefined) return
    const name = { type: types[0], id: this.id }
    for await (const found of this.search(types).events(Math.max(from, this.start), Math.min(to, this.head)))
      yield found.map(({ token, event }) => ({ token, stored: event, event: asEventOf(name, event, token) }))
  }

  /** All its events from this token on. It finds the classic ones by tag too, because the index of aggregates knows no tokens. */
  async *withTokens(from: number): AsyncGenerator<AggregateEvent[]> {
    for await (const found of this.search([]).events(from, this.start))
      yield found.map(({ token, event }) => ({ token, stored: event, event }))
    yield* this.events(from, this.head)
  }

  /** −1 for an unknown aggregate. */
  async highestSequence(): Promise<number> {
    return (await this.search(await this.types()).last(this.start, this.head)) ?? this.highestClassic()
  }

  /** Whether one of its events has this sequence number. */
  async has(sequence: number): Promise<boolean> {
    if (sequence < this.start) return sequence <= (await this.highestClassic())
    const to = Math.min(sequence + 1, this.head)
    return (await this.search(await this.types()).first(sequence, to)) !== undefined
  }

  /** The sequence number of its last classic event; −1 when it has none. */
  async highestClassic(): Promise<number> {
    return this.start === 0 ? -1 : this.state.parts.aggregates.highestClassic(this.aggregateId)
  }

  /** The keys of its tags. A read names no type, so every key counts until an aggregate call has stated one. */
  async types(): Promise<Buffer[]> {
    const stated = await this.statedTypes()
    if (stated.length > 0) return stated
    const range = { from: this.start, to: this.head, pace: this.pace }
    return (await keysWithValue(this.state.parts.dcb, this.id, range)).filter(isAggregateType)
  }

  /** The types of its last classic event, and of the first one that an aggregate call has appended since. */
  async statedTypes(): Promise<Buffer[]> {
    const events = [await this.search([]).firstEvent(this.start, this.head), await this.#lastClassic()]
    return distinct(events.flatMap(event => (event && aggregateOf(withoutMark(event))?.type) ?? []))
  }

  /** Finds what aggregate calls have appended to it, and the events that have its identifier under one of these keys. */
  search(types: readonly Buffer[]): TagSearch {
    const criteria = [AGGREGATE_KEY, ...types].map(key => ({ tags: [termOf(this.id, key)], names: [] }))
    return new TagSearch(this.state.parts.dcb, criteria, this.pace)
  }

  /** Undefined when there is none, or retention has deleted it. */
  async #lastClassic(): Promise<Buffer | undefined> {
    const last = await this.highestClassic()
    if (last < 0) return undefined
    const { index, segments } = this.state
    if (
      segments.firstToken > 0 &&
      (await index.runs(this.aggregateId, last)).at(-1)!.part < segments.firstToken
    )
      return undefined
    const request = { aggregateId: this.aggregateId, from: last, to: last }
    for await (const [event] of readAggregateEvents(this.state, request))
      if (event !== undefined) return event
    return undefined
  }
}

/** Each type once. */
export function distinct(types: readonly Buffer[]): Buffer[] {
  return [...new Map(types.map(type => [type.toString('latin1'), type])).values()]
}
