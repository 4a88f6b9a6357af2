/** States: what a decision knows, folded from the events that the state's handlers select (ADR 63). */
import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import { checkInteger, checkName, checkObject, checkString, invalid } from '../check.js'
import { reasonOf } from '../errors.js'
import type { Awaitable, Criteria, DataReadBy, Schema, StoredEvent } from '../types.js'
import { copyOf } from './copy.js'
import type { EventReader } from './event.js'
import { checkComplete, type Handlers, type OneOrMore, withHandler } from './handlers.js'
import { andThen } from './schema.js'

const EVENTS_PER_SNAPSHOT = 50
const IN_FULL = { depth: null, maxArrayLength: null, maxStringLength: null }

/** A fold over the events that match the criteria. `defineState` creates these, but one can also be written by hand. */
export interface State<T = unknown, S = Schema> {
  readonly criteria: Criteria<S>
  /** The value before the first event. Each read gets a copy of it, or calls it if it is a function. */
  readonly initial: T | (() => T)
  evolve(value: T, event: StoredEvent<S>): Awaitable<T>
  /** Saves a snapshot after a read of `every` events or more. Change `key` whenever you change `initial` or `evolve`. */
  readonly snapshot?: { readonly key: string; readonly every: number } | undefined
}

/** A state that a definition has created. */
export interface DefinedState<T> extends State<T> {
  // biome-ignore lint/suspicious/noExplicitAny: They follow from event definitions, which a client's schema need not list.
  readonly criteria: any
}

/** A state for each member of `Values`, which is an object or an array. */
export type States<Values, S = Schema> = { readonly [Name in keyof Values]: State<Values[Name], S> }

export interface StateOptions<T, Tag> {
  /** The tag key that identifies an entity, or several that do so together. With `[]`, the state covers all events of its types. */
  readonly tag: Tag
  /** The value before the first event. For an instance of a class, pass a function that creates it. */
  readonly initial: T | (() => T)
  /** Keeps snapshots of long histories. Raise `version` when you change a schema, or something that a handler or an upcaster uses. */
  readonly snapshot?: { readonly version: number; readonly every?: number | undefined } | undefined
}

type KeysOf<Tag> = (Tag extends readonly (infer Key)[] ? Key : Tag) & string
type IdOf<Tag> = Tag extends string ? string : Readonly<Record<KeysOf<Tag>, string>>

export interface StateDefinition<T, Tag> {
  /** Returns the state of one entity, given the value of its tag, or an object with the values of its tags. */
  (id: IdOf<Tag>): DefinedState<T>
  /** Returns a definition that also handles one or more types of event, which must have the state's tags. The handler returns the next value. */
  on<
    Reader extends EventReader & {
      readonly tags: ((data: never) => Record<KeysOf<Tag>, unknown>) | undefined
    }
  >(
    event: OneOrMore<Reader>,
    handler: (
      value: T,
      data: DataReadBy<Reader>,
      context: { readonly event: StoredEvent; readonly id: IdOf<Tag> }
    ) => T
  ): StateDefinition<T, Tag>
}

type Handler = (value: unknown, data: unknown, context: object) => unknown

/** Defines a state. Add its handlers with `on`. */
export function defineState<T, const Tag extends string | readonly string[]>(
  name: string,
  options: StateOptions<T, Tag>
): StateDefinition<T, Tag> {
  checkName('name', name)
  const { tag, snapshot } = checkObject('options', options, ['tag', 'initial', 'snapshot'])
  for (const key of [tag].flat()) checkName(`The tag of ${name}`, key)
  if (snapshot !== undefined) {
    checkObject('snapshot', snapshot, ['version', 'every'])
    checkInteger('snapshot.version', snapshot.version, 1)
    checkInteger('snapshot.every', snapshot.every ?? EVENTS_PER_SNAPSHOT, 1)
  }
  return define(name, options, new Map()) as StateDefinition<T, Tag>
}

function define(
  name: string,
  options: StateOptions<unknown, string | readonly string[]>,
  handlers: Handlers<Handler>
): unknown {
  const { tag, initial } = options
  const keys = [tag].flat()
  const types = [...handlers.keys()]
  const snapshot = options.snapshot && {
    key: `${name} (version ${options.snapshot.version}, code ${fingerprintOf(initial, handlers)})`,
    every: options.snapshot.every ?? EVENTS_PER_SNAPSHOT
  }

  function stateOf(entity: unknown): State {
    checkComplete(name, handlers)
    const tagOf = (key: string) =>
      checkString(`The ${key} of ${name}`, key === tag ? entity : Object(entity)[key])
    const tags = Object.fromEntries(keys.map(key => [key, tagOf(key)]))
    // Handlers see no other member of `entity`, because only the tags tell snapshots apart.
    const id = typeof tag === 'string' ? entity : { ...tags }
    return {
      criteria: [keys.length === 0 ? { types } : { types, tags }],
      initial,
      snapshot,
      evolve(value, event) {
        const handler = handlers.get(event.type)
        // A plugin may rename an event after the server has selected it.
        if (handler === undefined)
          throw invalid(`The type of event ${event.position}`, `one that ${name} handles`, event.type)
        return andThen(handler.event.parse(event), data => handler.handle(value, data, { event, id }))
      }
    }
  }

  const on = (event: OneOrMore<EventReader>, handle: Handler) =>
    define(name, options, withHandler(name, handlers, event, handle))
  return Object.assign(stateOf, { on })
}

/** Hashes the source text of a fold, so that the usual change is safe even if nobody raises the snapshot's version. */
function fingerprintOf(initial: unknown, handlers: Handlers<Handler>): string {
  const hash = createHash('sha256').update(
    typeof initial === 'function' ? `${initial}` : inspect(initial, IN_FULL)
  )
  for (const { event, handle } of handlers.values())
    hash.update(`${event.versions?.map(({ upcast }) => upcast)} ${handle}`)
  return hash.digest('hex').slice(0, 16)
}

/** Checks the states of a decision, and returns them as a list, with a function that gives a list of values the shape of `states`. */
export function listStates(states: Readonly<Record<string, State>>) {
  const list = Object.values(states ?? {})
  if (list.length === 0 || list.some(state => typeof state?.evolve !== 'function'))
    throw invalid('states', 'an object of named states, such as { left: stock(sku) }', states)
  const names = Object.keys(states)
  const byName = (values: readonly unknown[]) =>
    Array.isArray(states) ? values : Object.fromEntries(names.map((name, i) => [name, values[i]]))
  return { list, byName }
}

/** Returns a new copy of a state's initial value. */
export function initialOf({ initial }: State): unknown {
  if (typeof initial === 'function') return initial()
  try {
    return copyOf(initial)
  } catch (error) {
    throw new TypeError(
      `The initial value of a state cannot be copied. ${reasonOf(error)}, or make initial a function`
    )
  }
}
