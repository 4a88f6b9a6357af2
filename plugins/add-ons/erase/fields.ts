/** Parses the values of `--field`, and finds those fields in a payload. */
import { isUtf8 } from 'node:buffer'
import { UsageError } from '../../../src/cli/options.js'
import { parseJson } from './json.js'
import { type Member, type Payload, type Replacement, type Value, withDescendants } from './payload.js'
import { parseXml } from './xml.js'

/** One step of a path. Without a `name`, it selects all members or elements. */
interface Step {
  readonly name: string | undefined
  /** Whether the step applies at any depth, as in `$..email`. */
  readonly isDeep: boolean
}

/** The values to mask: `[TYPE:]PATH[=JSON]`. */
export interface Field {
  /** As the operator wrote it. */
  readonly text: string
  /** If set, the field exists only in events of this type. */
  readonly type: string | undefined
  /** If set, it exists only in this version of that type. */
  readonly version?: number
  /** Whether any object in it may be a map, because nobody looks at a preview of its values. */
  readonly mayHoldMaps?: boolean
  readonly path: string
  readonly steps: readonly Step[]
  /** What to store instead of the default mask. */
  readonly replacement: Replacement | undefined
}

export interface TypeAndRevision {
  readonly type: string
  readonly revision: string
}

const STEP = /(\.\.?)([^.[\]=*\s]+)|\['([^']*)'\]|\[(\d+)\]|\[\*\]/g
const FIELD = new RegExp(`^(?:(?<type>.+?):)??(?<path>\\$(?:${STEP.source})*)(?:=(?<json>.+))?$`, 's')
/** The members in which Jackson and other serializers record an object's class. */
const TYPE_MARKERS: readonly unknown[] = ['@class', '@type', '@c', '_class', '_type', '$type', '__typename']

/** Throws if `text` is not a field. */
export function parseField(text: string): Field {
  const { type, path, json } = FIELD.exec(text)?.groups ?? {}
  if (path === undefined)
    throw new UsageError(
      `--field must be a path such as '$.email', not "${text}". Put it in single quotes, so that the shell leaves $ alone. The steps are .name, ..name (at any depth), ['name'], [0] and [*]`
    )
  const value = json === undefined ? undefined : parseJson(json)
  if (json !== undefined && value === undefined)
    throw new UsageError(`The replacement in --field ${text} is not JSON. A string needs double quotes`)
  const steps = Array.from(path.matchAll(STEP), ([, dots, name, quoted, index]) => ({
    name: name ?? quoted ?? index,
    isDeep: dots === '..'
  }))
  return { text, type, path, steps, replacement: value && { json: json!, value } }
}

/** Returns the field that selects one path in events of one type. */
export function fieldOf(type: string, names: readonly Member['name'][]): Field {
  const path = `$${names.map(formatStep).join('')}`
  const steps = names.map(name => ({ name: `${name}`, isDeep: false }))
  return { text: `${type}:${path}`, type, path, steps, replacement: undefined }
}

export function formatStep(name: Member['name']): string {
  return typeof name === 'number' ? `[${name}]` : /^\w+$/.test(name) ? `.${name}` : `['${name}']`
}

/** Returns the number by which an application declares a revision (`DeclaredVersion` in erasure.proto). */
export function versionNumberOf(revision: string): number {
  return Math.max(1, Number.parseInt(revision, 10) || 1)
}

export function fieldsFor({ type, revision }: TypeAndRevision, fields: readonly Field[]): Field[] {
  const version = versionNumberOf(revision)
  return fields.filter(field => (field.type ?? type) === type && (field.version ?? version) === version)
}

/** Parses JSON or XML in UTF-8, or returns undefined. */
export function parsePayload(data: Buffer): Payload | undefined {
  if (!isUtf8(data)) return undefined
  const text = data.toString()
  const format = formatOf(text)
  const root = format === 'XML' ? parseXml(text) : parseJson(text)
  return root && { format, text, root }
}

/** Returns the only format that a text may have. */
export function formatOf(text: string): Payload['format'] {
  return /^\s*</.test(text) ? 'XML' : 'JSON'
}

/** Returns the values that a path selects, including nulls. A type marker is selected only by its name. */
export function select(root: Value, steps: readonly Step[]): Value[] {
  const descend = (values: Value[], { name, isDeep }: Step) => {
    const members = [...(isDeep ? withDescendants(values) : values)].flatMap(({ members }) => members)
    const matches = (member: Member) =>
      name === undefined ? !isTypeMarker(member) : `${member.name}` === name
    return [...new Set(members.filter(matches).map(({ value }) => value))]
  }
  return steps.reduce(descend, [root])
}

export function isTypeMarker({ name, value }: Member): boolean {
  return TYPE_MARKERS.includes(name) && value.kind === 'string'
}
