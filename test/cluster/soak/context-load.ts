import { isDeepStrictEqual } from 'node:util'
import { type Client, ConflictError, MyelinError, OutcomeUnknownError } from '../../../src/client/entry.js'
import type { SeededRandom } from '../../../src/storage/testing.js'
import { demand } from '../../simulation/world/violation.js'
import type { History } from '../processes/history.js'

const EVENTS_PER_APPEND_MAX = 3
/** Entities and replays have a bounded length, so that an operation is as much work at the end of a run as at its start. */
const ENTITY_EVENTS_MAX = 20
const REPLAY_EVENTS = 100
/**
 * Reads choose among this many entities, which on each node take nearly twice its read cache. Among ever more entities, a growing share
 * of them would miss the cache, and a miss takes twice as long as a hit.
 */
const READ_ENTITIES = 600
/** This fills more segments before the baseline than a node keeps open. */
const PAYLOAD = Buffer.alloc(1000, 'x')

/** An aggregate, or the events with one tag. Each event's id is a number that is unique within the context. */
interface Entity {
  readonly id: number
  /** The ids of its acknowledged events. */
  readonly values: number[]
  marker: number
}

export interface ContextLoadOptions {
  readonly isDcb: boolean
  /** Appends, reads, and sends commands and queries. */
  readonly caller: Client
  /** Handles the commands and queries, and follows the live stream. */
  readonly handler: Client
  readonly history: History
  readonly random: SeededRandom
}

/** The operations of the soak test on one context. Each is recorded in the history, or throws a `Violation` if its response is wrong. */
export class ContextLoad {
  /** The entities that are read. Once there are `READ_ENTITIES`, each new one replaces a random one. */
  readonly #readable: Entity[] = []
  /** The entities that have room for more events, and no append in flight. */
  readonly #writable: Entity[] = []
  readonly #streamed: number[] = []
  #nextEntityId = 0
  #nextValue = 1
  #acknowledged = 0

  constructor(private readonly options: ContextLoadOptions) {}

  async registerHandlers(): Promise<void> {
    const { commands, queries } = this.options.handler
    await commands.handle('Echo', ({ data }) => data)
    await queries.handle('Echo', ({ data }) => data)
  }

  /** Follows the context's events until the signal aborts. */
  async follow(signal: AbortSignal): Promise<void> {
    const { handler, history } = this.options
    history.streamed({ from: 0, values: this.#streamed })
    try {
      for await (const { id } of handler.events.stream({ signal })) this.#streamed.push(Number(id))
    } catch (error) {
      if (!signal.aborted) throw error
    }
  }

  async hasStreamedAll(): Promise<boolean> {
    return this.#streamed.length === (await this.options.caller.events.head())
  }

  /** Creates all the entities that reads choose among. Each call must complete within `deadlineMs`. */
  async populate(deadlineMs: number): Promise<void> {
    while (this.#readable.length < READ_ENTITIES) {
      await this.append(AbortSignal.timeout(deadlineMs), ENTITY_EVENTS_MAX)
      // A node caches appended events only once it has served a read.
      if (this.#readable.length === 1) await this.readEntity(AbortSignal.timeout(deadlineMs))
    }
  }

  async append(
    signal: AbortSignal,
    count = 1 + this.options.random.below(EVENTS_PER_APPEND_MAX)
  ): Promise<void> {
    const { history } = this.options
    const entity = this.#writable.shift() ?? this.#createEntity()
    const values = Array.from({ length: count }, () => this.#nextValue++)
    const invocation = history.invoke({
      kind: 'append',
      values,
      aggregate: entity.id,
      expected: entity.values.length
    })
    try {
      await this.#store(entity, values, signal)
    } catch (error) {
      const isRefused = error instanceof MyelinError && !(error instanceof OutcomeUnknownError)
      history.end(invocation, { kind: isRefused ? 'fail' : 'unknown' })
      demand(
        !(error instanceof ConflictError),
        'appended once',
        () => `the only writer of entity ${entity.id} had a conflict`
      )
      throw error
    }
    history.end(invocation, { kind: 'ok' })
    entity.values.push(...values)
    this.#acknowledged += values.length
    if (entity.values.length < ENTITY_EVENTS_MAX) this.#writable.push(entity)
  }

  /** Reads an entity of any age, which must begin with the events that were acknowledged before. */
  async readEntity(signal: AbortSignal): Promise<void> {
    const { isDcb, caller, random } = this.options
    const { id, values } = this.#readable[random.below(this.#readable.length)]!
    const expected = [...values]
    const events = isDcb
      ? caller.events.source([{ tags: { entity: String(id) } }], { signal })
      : caller.events.aggregate(String(id), { signal })
    const found: number[] = []
    for await (const event of events) found.push(Number(event.id))
    demand(
      isDeepStrictEqual(found.slice(0, expected.length), expected),
      'linearizable reads',
      () => `entity ${id} has the events ${found}, but ${expected} were acknowledged`
    )
  }

  async readHead(signal: AbortSignal): Promise<void> {
    const { caller, history } = this.options
    const invocation = history.invoke({ kind: 'read' })
    try {
      history.end(invocation, { kind: 'ok', length: await caller.events.head({ signal }) })
    } catch (error) {
      history.end(invocation, { kind: 'unknown' })
      throw error
    }
  }

  async replay(signal: AbortSignal): Promise<void> {
    const { caller, history, random } = this.options
    const count = Math.min(REPLAY_EVENTS, this.#acknowledged)
    const from = random.below(this.#acknowledged - count + 1)
    const values: number[] = []
    try {
      for await (const { id } of caller.events.stream({ from, signal }))
        if (values.push(Number(id)) >= count) break
    } finally {
      // The history has the live stream, so a replay that matches it need not be kept in memory.
      if (values.some((value, i) => value !== this.#streamed[from + i])) history.streamed({ from, values })
    }
  }

  async send(kind: 'command' | 'query', signal: AbortSignal): Promise<void> {
    const { caller, random } = this.options
    const message = { type: 'Echo', data: random.below(1e9) }
    const { data } = await (kind === 'command'
      ? caller.commands.dispatch(message, { signal })
      : caller.queries.first(message, { signal }))
    if (data !== message.data) throw new Error(`the ${kind} ${message.data} got the reply ${data}`)
  }

  #createEntity(): Entity {
    const entity = { id: this.#nextEntityId++, values: [], marker: 0 }
    if (this.#readable.length < READ_ENTITIES) this.#readable.push(entity)
    else this.#readable[this.options.random.below(READ_ENTITIES)] = entity
    return entity
  }

  async #store(entity: Entity, values: readonly number[], signal: AbortSignal): Promise<void> {
    const { isDcb, caller } = this.options
    const id = String(entity.id)
    const events = values.map(value => ({ type: 'Written', id: String(value), data: PAYLOAD }))
    if (isDcb) {
      const tags = { entity: id }
      const condition = { criteria: [{ tags }], marker: entity.marker }
      const tagged = events.map(event => ({ ...event, tags }))
      entity.marker = (await caller.events.append(tagged, { condition, signal })).marker
    } else {
      const positionOf = (i: number) => ({ type: 'Entity', id, sequence: entity.values.length + i })
      const numbered = events.map((event, i) => ({ ...event, aggregate: positionOf(i) }))
      await caller.events.append(numbered, { signal })
    }
  }
}
