/** Event definitions: how the data of a type is validated and tagged when it is written, and upcast when it is read (ADR 63). */
import { isDeepStrictEqual } from 'node:util'
import { checkFunction, checkInteger, checkName, checkObject, invalid } from '../check.js'
import { reasonOf } from '../errors.js'
import { checkJson, stringify } from '../json.js'
import type { AggregatePosition, Awaitable, Message, NewEvent, ReceivedMessage, Tags } from '../types.js'
import { copyOf } from './copy.js'
import { isPromise, type StandardSchema, validate } from './schema.js'

/** A stored event has a later version than its definition. That is the fault of this instance, and not of the event. */
export class NewerVersionError extends TypeError {}

export interface EventOptions<Input, Data, TagKey extends string> {
  /** Validates the data when it is written, and again when it is read. Its output is stored. */
  readonly schema: StandardSchema<Input, Data>
  /** Returns the tags by which states select the event. An array gives a key several values, or none. Tags need a DCB context. */
  readonly tags?: ((data: Data) => Readonly<Record<TagKey, string | readonly string[]>>) | undefined
  /** The version that `schema` describes. Defaults to 1. */
  readonly version?: number | undefined
  /** For each earlier version, a function that converts its data to the next version. It must be synchronous. */
  // biome-ignore lint/suspicious/noExplicitAny: An earlier version has no schema. The result is validated.
  readonly upcast?: Readonly<Record<number, (data: any) => unknown>> | undefined
}

/** What states and projections need from an event definition. */
export interface EventReader<Data = unknown> {
  readonly type: string
  readonly upcast?: EventOptions<unknown, unknown, never>['upcast']
  /** Returns the data of a stored event in the current version. Throws a `TypeError` if the event is newer, or does not match the schema. */
  parse(
    event: Pick<ReceivedMessage, 'id' | 'type' | 'version' | 'data'> & { readonly position?: number }
  ): Awaitable<Data>
}

export interface EventDefinition<Type extends string, Input, Data, TagKey extends string>
  extends EventReader<Data> {
  /** Creates an event. It is validated when it is appended or scheduled. */
  (data: Input): DefinedEvent
  readonly type: Type
  readonly version: number
  readonly schema: StandardSchema<Input, Data>
  readonly tags: EventOptions<Input, Data, TagKey>['tags']
}

/** An event that a definition has created. To add members, spread it: `{ ...OrderPlaced(data), metadata }`. */
export interface DefinedEvent extends Pick<Message, 'data' | 'metadata' | 'id' | 'timestamp'> {
  readonly definition: EventReader & {
    readonly version: number
    readonly schema: StandardSchema
    readonly tags: ((data: never) => Tags) | undefined
  }
  readonly aggregate?: AggregatePosition | undefined
}

/** Defines a type of event. Throws a `TypeError` if an earlier version has no upcaster. */
export function defineEvent<Type extends string, Input, Data, TagKey extends string = never>(
  type: Type,
  options: EventOptions<Input, Data, TagKey>
): EventDefinition<Type, Input, Data, NoInfer<TagKey>> {
  checkName('type', type)
  const {
    schema,
    tags,
    version = 1,
    upcast = {}
  } = checkObject('options', options, ['schema', 'tags', 'version', 'upcast'])
  if (typeof schema?.['~standard']?.validate !== 'function')
    throw invalid(`The schema of ${type}`, 'a Standard Schema, such as one of Zod or Valibot', schema)
  if (tags !== undefined) checkFunction(`The tags of ${type}`, tags)
  checkInteger(`The version of ${type}`, version, 1)
  for (let earlier = 1; earlier < version; earlier++)
    checkFunction(`upcast[${earlier}] of ${type}`, upcast[earlier])
  if (Object.keys(upcast).length >= version)
    throw new TypeError(
      `${type} has an upcaster for a version that is not before ${version}. Raise its version`
    )

  const parse: EventReader<Data>['parse'] = event => {
    if (event.type !== type) throw invalid('event.type', `'${type}'`, event.type)
    const name = () =>
      `The ${type} event ${event.position === undefined ? event.id : `at position ${event.position}`}`
    // Events that were written without a definition have no version, or Axon Framework's default of 0.0.1.
    const stored = Math.max(1, Number.parseInt(event.version, 10) || 1)
    if (stored > version)
      throw new NewerVersionError(
        `${name()} has version ${stored}, but this application knows only up to ${version}. Update the application`
      )
    // An upcaster may change its argument, and a retry parses the same event again.
    let data = stored < version ? copyOf(event.data) : event.data
    for (let from = stored; from < version; from++)
      try {
        data = upcast[from]!(data)
        if (isPromise(data)) throw new TypeError('An upcaster must not be asynchronous')
      } catch (cause) {
        throw new TypeError(`${name()} cannot be upcast from version ${from}: ${reasonOf(cause)}`, { cause })
      }
    return validate(
      schema,
      data,
      issues =>
        `${name()} does not match its schema (${issues}). Add a version with an upcaster, or relax the schema, as an erased field requires`
    )
  }
  const definition = { type, version, schema, tags, upcast, parse }
  return Object.assign((data: Input) => ({ definition, data }), definition)
}

export function isDefined(event: NewEvent | DefinedEvent): event is DefinedEvent {
  return Object(event).definition !== undefined
}

/**
 * Validates an event that a definition has created, and returns it with its type, version and tags. Any other is returned as it is. An
 * event can never be taken back, so it is accepted only if reading it gives the same data again.
 */
export async function resolveEvent(event: NewEvent | DefinedEvent): Promise<NewEvent> {
  if (!isDefined(event)) return event
  const { definition, ...members } = event
  const { type, version, schema, tags } = definition
  checkObject(type, members, ['data', 'metadata', 'id', 'timestamp', 'aggregate'])
  const output = await validate(schema, event.data, issues => `The data of ${type} is not valid: ${issues}`)
  const json = stringify(type, output)
  const restored = await validate(
    schema,
    JSON.parse(json),
    issues =>
      `${type} could not be read again, because its schema does not accept its own output as JSON: ${issues}`
  )
  checkJson(type, output, restored)
  const data: unknown = JSON.parse(json)
  const restoredJson = stringify(type, restored)
  // The texts may differ merely in the order of their members.
  if (restoredJson !== json && !isDeepStrictEqual(JSON.parse(restoredJson), data))
    throw new TypeError(
      `The schema of ${type} changes its own output, so the event would read differently. Move the conversion out of the schema`
    )
  return {
    ...members,
    type,
    version: String(version),
    data,
    tags: tags && checkObject(`The tags of ${type}`, tags(output as never))
  }
}
