/** Event definitions: how the data of a type is validated and tagged when it is written, and upcast when it is read (ADR 63). */
import { isDeepStrictEqual } from 'node:util'
import { checkFunction, checkInteger, checkName, checkObject, invalid } from '../check.js'
import { NewerVersionError, reasonOf } from '../errors.js'
import { checkJson, stringify } from '../json.js'
import type { AggregatePosition, Awaitable, EventReader, Message, NewEvent, Tags } from '../types.js'
import { copyOf } from './copy.js'
import { checkPersonal, type FieldPath } from './personal.js'
import { andThen, isPromise, type StandardSchema, validate } from './schema.js'
import { type EventVersion, numberedVersions, versionNumberOf } from './versions.js'

export type { EventReader }

export interface EventOptions<Input, Data, TagKey extends string, Previous = never> {
  /** Validates the data when it is written, and again when it is read. Its output is stored. */
  readonly schema: StandardSchema<Input, Data>
  /** Returns the tags by which states select the event. An array gives a key several values, or none. Tags need a DCB context. */
  readonly tags?: ((data: Data) => Readonly<Record<TagKey, string | readonly string[]>>) | undefined
  /**
   * The fields that `Events.erase` masks, by the key of the tag that says whose they are, as in `{ patient: ['email', 'phones[*].number'] }`.
   * If one version of an event has this option, all need it. `{}` means that a version has no such fields.
   */
  readonly personal?: NoInfer<{ readonly [Key in TagKey]?: readonly FieldPath<Data>[] }> | undefined
  /** The definition of the version before this one. If its type is another, the event is renamed, and reads select both types. */
  readonly previous?: (EventReader<Previous> & Versioned) | undefined
  /** Converts the data of `previous`, which its schema has validated, to this version. It must be synchronous. */
  readonly upcast?: NoInfer<(data: Previous) => Input> | undefined
  /** The number that is stored with the event. Defaults to 1, or to the one after that of `previous`. */
  readonly version?: number | undefined
}

export interface Versioned {
  /** All versions of the event, from the first to the current one. */
  readonly versions: readonly EventVersion[]
}

export interface EventDefinition<Type extends string, Input, Data, TagKey extends string>
  extends EventReader<Data, Type>,
    Versioned {
  /** Creates an event. It is validated when it is appended or scheduled. */
  (data: Input): DefinedEvent<Type, Input, Data>
  readonly version: number
  readonly versions: Versioned['versions']
  readonly schema: StandardSchema<Input, Data>
  readonly tags: EventOptions<Input, Data, TagKey>['tags']
}

/** An event that a definition has created. To add members, spread it: `{ ...OrderPlaced(data), metadata }`. */
export interface DefinedEvent<Type extends string = string, Input = unknown, Data = unknown>
  extends Pick<Message, 'metadata' | 'id' | 'timestamp'> {
  readonly type: Type
  /** As it was passed to the definition, before the schema has validated it. */
  readonly data: Input
  readonly definition: EventReader<Data> & {
    readonly version: number
    readonly schema: StandardSchema
    readonly tags: ((data: never) => Tags) | undefined
  }
  readonly aggregate?: AggregatePosition | undefined
}

/** Defines a type of event, or its next version. Throws a `TypeError` if an earlier version has no upcaster. */
export function defineEvent<
  Type extends string,
  Input,
  Data,
  TagKey extends string = never,
  Previous = never
>(
  type: Type,
  options: EventOptions<Input, Data, TagKey, Previous>
): EventDefinition<Type, Input, Data, NoInfer<TagKey>> {
  checkName('type', type)
  checkObject('options', options, ['schema', 'tags', 'personal', 'previous', 'upcast', 'version'])
  const { schema, tags, personal, previous, upcast, version = (previous?.version ?? 0) + 1 } = options
  if (typeof schema?.['~standard']?.validate !== 'function')
    throw invalid(`The schema of ${type}`, 'a Standard Schema, such as one of Zod or Valibot', schema)
  if (tags !== undefined) checkFunction(`The tags of ${type}`, tags)
  if (previous !== undefined && !Array.isArray(previous?.versions))
    throw invalid(`The previous version of ${type}`, 'a result of defineEvent', previous)
  const namesake = previous?.versions.findLast(each => each.type === type)
  checkInteger(`The version of ${type}`, version, (namesake?.version ?? 0) + 1)

  const current = { type, version, schema, personal: personal as EventVersion['personal'] }
  const versions =
    previous === undefined
      ? numberedVersions(current, upcast)
      : [...previous.versions, { ...current, upcast: checkFunction(`The upcaster of ${type}`, upcast) }]
  checkPersonal(versions)
  const parse = (event => parseEvent(versions, event)) as EventReader<Data>['parse']
  const definition = { type, version, versions, schema, tags, parse }
  return Object.assign((data: Input) => ({ definition, type, data }), definition)
}

/** Validates a stored event by the schema of its version, and then upcasts and validates it for each later one. */
function parseEvent(versions: readonly EventVersion[], event: Parameters<EventReader['parse']>[0]) {
  const name = () =>
    `The ${event.type} event ${event.position === undefined ? event.id : `at position ${event.position}`}`
  const stored = versionNumberOf(event.version)
  const first = versions.findIndex(({ type, version }) => type === event.type && version === stored)
  if (first < 0) {
    const newest = versions.findLast(({ type }) => type === event.type)?.version
    if (newest === undefined) throw invalid('event.type', `'${versions.at(-1)!.type}'`, event.type)
    if (stored > newest)
      throw new NewerVersionError(
        `${name()} has version ${stored}, but this application knows only up to ${newest}. Update the application`
      )
    throw new TypeError(`${name()} has version ${stored}, which its definition lacks. Add it with previous`)
  }

  function parseFrom(index: number, input: unknown): Awaitable<unknown> {
    const { schema, version } = versions[index]!
    const next = versions[index + 1]
    const explain = (issues: string) =>
      `${name()} does not match ${next ? `the schema of version ${version}` : 'its schema'} (${issues}). Add a version with an upcaster, or relax the schema, as an erased field requires`
    const valid = schema === undefined ? input : validate(schema, input, explain)
    if (next === undefined) return valid
    return andThen(valid, data => {
      let upcast: unknown
      try {
        upcast = next.upcast!(data as never)
        if (isPromise(upcast)) throw new TypeError('An upcaster must not be asynchronous')
      } catch (cause) {
        throw new TypeError(`${name()} cannot be upcast from version ${version}: ${reasonOf(cause)}`, {
          cause
        })
      }
      return parseFrom(index + 1, upcast)
    })
  }
  // An upcaster may change its argument, and a retry parses the same event again.
  return parseFrom(first, first < versions.length - 1 ? copyOf(event.data) : event.data)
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
  checkObject(type, members, ['type', 'data', 'metadata', 'id', 'timestamp', 'aggregate'])
  if ((event.type ?? type) !== type) throw invalid(`The type of a ${type} event`, 'unchanged', event.type)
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
