/** States: what a decision knows, folded from the events that the state's handlers select (ADR 63). */
import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import { checkFunction, checkInteger, checkName, checkObject, checkString, invalid } from '../check.js'
import { reasonOf } from '../errors.js'
import type { Awaitable, Criteria, StoredEvent } from '../types.js'
import { copyOf } from './copy.js'
import type { EventReader } from './event.js'
import { andThen } from './schema.js'

const EVENTS_PER_SNAPSHOT = 50

/** A fold over the events that match the criteria. `defineState` creates these, but one can also be written by hand. */
export interface State<T = unknown> {
  readonly criteria: Criteria
  /** The value before the first event. Each read gets a copy of it, or calls it if it is a function. */
  readonly initial: T | (() => T)
  evolve(value: T, event: StoredEvent): Awaitable<T>
  /** Keeps a snapshot once `every` events follow the previous one. `key` must change whenever the fold does. */
  readonly snapshot?: { readonly key: string; readonly every: number } | undefined
}

/** A state for each member of `Values`. */
export type States<Values> = { readonly [Name in keyof Values]: State<Values[Name]> }

export interface StateOptions<T, Tag> {
  /** The tag key that identifies an entity, or several that do so together. With `[]`, the state covers all events of its types. */
  readonly tag: Tag
  /** The value before the first event. For an instance of a class, pass a function that creates it. */
  readonly initial: T | (() => T)
  /** Keeps snapshots of long histories. Raise `version` when you change a schema, an upcaster, or something that a handler calls. */
  readonly snapshot?: { readonly version: number; readonly every?: number | undefined } | undefined
}

type KeysOf<Tag> = (Tag extends readonly (infer Key)[] ? Key : Tag) & string
type IdOf<Tag> = Tag extends string ? string : Readonly<Record<KeysOf<Tag>, string>>

export interface StateDefinition<T, Tag> {
  /** Returns the state of one entity, given the value of its tag, or an object with the values of its tags. */
  (id: IdOf<Tag>): State<T>
  /** Returns a definition that also handles this type of event, which must have the state's tags. The handler returns the next value. */
  on<Data>(
    event: EventReader<Data> & { readonly tags: ((data: never) => Record<KeysOf<Tag>, unknown>) | undefined },
    handler: (value: T, data: Data, context: { readonly event: StoredEvent; readonly id: IdOf<Tag> }) => T
  ): StateDefinition<T, Tag>
}

interface Handling {
  readonly reader: EventReader
  handler(value: unknown, data: unknown, context: object): unknown
}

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
  return withHandlers(name, options, new Map()) as StateDefinition<T, Tag>
}

function withHandlers(
  name: string,
  options: StateOptions<unknown, string | readonly string[]>,
  handlers: ReadonlyMap<string, Handling>
): unknown {
  const { tag, initial } = options
  const types = [...handlers.keys()]
  const snapshot = options.snapshot && {
    key: `${name} (version ${options.snapshot.version}, code ${fingerprintOf(initial, handlers)})`,
    every: options.snapshot.every ?? EVENTS_PER_SNAPSHOT
  }

  function stateOf(id: unknown): State {
    if (types.length === 0)
      throw new TypeError(`The state ${name} has no handler. Use the definition that on() returns`)
    const tags = [tag]
      .flat()
      .map(key => [key, checkString(`The ${key} of ${name}`, key === tag ? id : Object(id)[key])])
    return {
      criteria: [tags.length === 0 ? { types } : { types, tags: Object.fromEntries(tags) }],
      initial,
      snapshot,
      evolve(value, event) {
        const handling = handlers.get(event.type)
        // A plugin may rename an event after the server has selected it.
        if (handling === undefined)
          throw invalid(`The type of event ${event.position}`, `one that ${name} handles`, event.type)
        return andThen(handling.reader.parse(event), data => handling.handler(value, data, { event, id }))
      }
    }
  }

  function on(reader: EventReader, handler: Handling['handler']) {
    if (typeof reader?.parse !== 'function') throw invalid('event', 'the result of defineEvent', reader)
    if (handlers.has(reader.type)) throw new TypeError(`${name} already has a handler for ${reader.type}`)
    return withHandlers(
      name,
      options,
      new Map(handlers).set(reader.type, { reader, handler: checkFunction('handler', handler) })
    )
  }

  return Object.assign(stateOf, { on })
}

/** Hashes the source text of a fold, so that the usual change is safe even if nobody raises the snapshot's version. */
function fingerprintOf(initial: unknown, handlers: ReadonlyMap<string, Handling>): string {
  const hash = createHash('sha256').update(
    typeof initial === 'function' ? `${initial}` : inspect(initial, { depth: null })
  )
  for (const { reader, handler } of handlers.values()) hash.update(`${reader.version} ${handler}`)
  return hash.digest('hex').slice(0, 16)
}

/** Checks the states of a decision, and returns them as a list, with a function that names a list of their values. */
export function listStates(states: Readonly<Record<string, State>>) {
  const names = Object.keys(checkObject('states', states))
  const list = Object.values(states)
  if (list.length === 0 || list.some(state => typeof state?.evolve !== 'function'))
    throw invalid('states', 'an object of named states, such as { left: stock(sku) }', states)
  return {
    list,
    byName: (values: readonly unknown[]) => Object.fromEntries(names.map((name, i) => [name, values[i]]))
  }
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
