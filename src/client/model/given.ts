/** Tests a decision or a process without a server. Events are validated, encoded, selected and upcast by the same code as in production. */

import { AssertionError, deepStrictEqual } from 'node:assert'
import type { TaggedEvent } from '../../wire/generated/dcb.js'
import type { DecideOptions, Decider } from '../api.js'
import { Mutex } from '../calls/waiting.js'
import { checkArray, invalid } from '../check.js'
import { Rejection } from '../errors.js'
import { encodeCriteria, matches } from '../events/criteria.js'
import { fromSequenced } from '../events/stored-events.js'
import { toTaggedEvent } from '../events/transaction.js'
import { resolveOptions } from '../options.js'
import { isProcess } from '../processes/definition.js'
import { Simulation } from '../processes/simulation.js'
import type { RunnableProcess } from '../projections/definition.js'
import type { Duration, Message, NewEvent } from '../types.js'
import { toDecided } from './decision.js'
import { type DefinedEvent, resolveEvent } from './event.js'
import { initialOf, listStates, type State } from './state.js'

type AnyEvent = DefinedEvent | NewEvent
type Act = (events: Decider) => PromiseLike<unknown>
/** What happens to a process: an event, several that are appended together, or time passing, such as `'15m'`. */
type Occurrence = AnyEvent | readonly AnyEvent[] | (Duration & string)

export interface Given {
  /** Sets what to test: a function that makes its decisions with `events`. Idempotency keys and snapshots have no effect there. */
  when(act: Act): When
  /** Sets a process to test, and what happens next. It reacts to each occurrence in turn, also to the given ones, and runs its effects. */
  when(process: RunnableProcess, ...occurrences: readonly Occurrence[]): WhenRunning
}

/** Each method runs the test, and checks what the process has done since the given occurrences. Await it. */
export interface WhenRunning {
  /** Expects exactly these events from its handlers, effects and deadlines. */
  thenAppends(...expected: readonly AnyEvent[]): Promise<void>
  /** Expects exactly these commands. It compares their types and data. */
  thenDispatches(...expected: readonly Message[]): Promise<void>
}

/** Each method runs the test, and rejects with an `AssertionError` if the outcome is another one. Await it. */
export interface When {
  /** Expects exactly these events, which may be none. It compares their types, versions, data and tags. */
  thenAppends(...expected: readonly AnyEvent[]): Promise<void>
  /** Expects a `Rejection` with this code, and with this data if it is given. */
  thenRejects(code: string, data?: unknown): Promise<void>
}

/** Starts a test with the events that are already stored. They may be of earlier versions. */
export function given(...history: readonly Occurrence[]): Given {
  const when = (subject: Act | RunnableProcess, ...occurrences: Occurrence[]) =>
    typeof subject === 'function'
      ? whenDeciding(
          history.flat().filter(each => typeof each !== 'string'),
          subject
        )
      : whenRunning(history, subject, occurrences)
  return { when } as Given
}

function whenDeciding(history: readonly AnyEvent[], act: Act): When {
  async function run(): Promise<unknown[]> {
    const log = await encodeAll(history)
    await act(createDecider(log))
    return log.slice(history.length).map(contentOf)
  }

  return {
    async thenAppends(...expected) {
      deepStrictEqual(await run(), (await encodeAll(expected)).map(contentOf))
    },
    thenRejects: (code, data) =>
      run().then(
        appended => {
          throw new AssertionError({
            message: `Expected the rejection ${code}, but the decision appended ${JSON.stringify(appended)}`
          })
        },
        (error: unknown) => {
          if (!(error instanceof Rejection)) throw error
          deepStrictEqual(error.code, code)
          if (data !== undefined) deepStrictEqual(structuredClone(error.data), structuredClone(data))
        }
      )
  }
}

function whenRunning(
  history: readonly Occurrence[],
  process: RunnableProcess,
  occurrences: readonly Occurrence[]
): WhenRunning {
  if (!isProcess(process)) throw invalid('The argument of when', 'a function or a process', process)

  async function run() {
    const log: TaggedEvent[] = []
    const append = async (...events: readonly AnyEvent[]) => log.push(...(await encodeAll(events)))
    const simulation = new Simulation(process, log, createDecider(log), append)
    const appended: TaggedEvent[] = []
    const play = async (occurrence: Occurrence) => {
      const start = typeof occurrence === 'string' ? log.length : await append(...[occurrence].flat())
      await simulation.advance(typeof occurrence === 'string' ? occurrence : 0)
      return log.slice(start).filter(event => !simulation.isRecord(event))
    }
    for (const occurrence of history) await play(occurrence)
    simulation.commands.length = 0
    for (const occurrence of occurrences) appended.push(...(await play(occurrence)))
    return { appended, commands: simulation.commands }
  }

  const typeAndData = ({ type, data }: Message) => JSON.parse(JSON.stringify({ type, data }))
  return {
    async thenAppends(...expected) {
      deepStrictEqual((await run()).appended.map(contentOf), (await encodeAll(expected)).map(contentOf))
    },
    async thenDispatches(...expected) {
      deepStrictEqual((await run()).commands.map(typeAndData), expected.map(typeAndData))
    }
  }
}

/** Makes one decision at a time, so that concurrent ones see each other's events, as they do after a conflict. */
function createDecider(log: TaggedEvent[]): Decider {
  const decisions = new Mutex()
  const load: Decider['load'] = async states => {
    const { list, byName } = listStates(states)
    return byName(await Promise.all(list.map(state => fold(state, log)))) as never
  }
  return {
    load,
    decide(states, decide, options = {}) {
      return decisions.run(async () => {
        const events = await encodeAll(checkArray('The result of decide', await decide(await load(states))))
        const stored = events.map(({ event }, i) => fromSequenced({ sequence: log.length + i, event }))
        const outcome = {
          ids: stored.map(({ id }) => id),
          marker: log.push(...events),
          readEvents: () => stored
        }
        return toDecided(outcome, options as DecideOptions) as never
      })
    }
  }
}

async function fold(state: State, log: readonly TaggedEvent[]): Promise<unknown> {
  const criteria = encodeCriteria(state.criteria)
  let value = initialOf(state)
  for (const [sequence, { event, tag }] of log.entries())
    if (matches(criteria, event!.name, tag))
      value = await state.evolve(value, fromSequenced({ sequence, event }))
  return value
}

async function encodeAll(events: readonly AnyEvent[]): Promise<TaggedEvent[]> {
  const sender = { options: resolveOptions({}) }
  const resolved = await Promise.all(events.map(resolveEvent))
  return resolved.map((event, i) => toTaggedEvent(sender, `events[${i}]`, event))
}

function contentOf({ event, tag }: TaggedEvent) {
  const { type, version, data } = fromSequenced({ sequence: 0, event })
  return { type, version, data, tags: tag.map(({ key, value }) => `${key}=${value}`).sort() }
}
