import convict from 'convict'
import { type PropertyValue, valueFormat } from './formats.js'
import { mapPropertyPrefix, type Property } from './property.js'
import { describeProperty, type ResolvedProperty } from './resolved-values.js'

export interface ValidationResult {
  /** The values of all properties and map entries, by canonical name. Null if a property is unset and has no default. */
  readonly values: ReadonlyMap<string, PropertyValue | null>
  readonly problems: readonly string[]
}

/** Parses and validates the values with convict. The schema keys use `/` instead of `.`, because convict treats dots as nesting. */
export function validateProperties(
  properties: readonly Property[],
  set: Iterable<ResolvedProperty>
): ValidationResult {
  const entries = [...set]
  const schema: Record<string, convict.SchemaObj<PropertyValue | null>> = {}
  for (const property of properties) {
    if (mapPropertyPrefix(property.name) === undefined) schema[schemaKey(property.name)] = schemaOf(property)
  }
  const loaded: Record<string, string | readonly string[]> = {}
  for (const { match, value } of entries) {
    const key = schemaKey(match.name)
    if (match.mapKey !== undefined) schema[key] = schemaOf({ ...match.property, default: null })
    loaded[key] = textOrItems(match.property, value)
  }
  const config = convict(schema, { env: {}, args: [] }).load(loaded)
  try {
    config.validate({ allowed: 'strict' })
  } catch (error) {
    return { values: new Map(), problems: explain(entries, error) }
  }
  const parsed = config.getProperties() as Record<string, PropertyValue | null>
  const names = [...properties, ...entries.map(({ match }) => match)].map(({ name }) => name)
  return { values: new Map(names.map(name => [name, parsed[schemaKey(name)] ?? null])), problems: [] }
}

function schemaKey(name: string): string {
  return name.replaceAll('.', '/')
}

function schemaOf(property: Property): convict.SchemaObj<PropertyValue | null> {
  return {
    doc: property.doc,
    format: registered(property) as convict.PredefinedFormat,
    default: property.default,
    nullable: property.default === null,
    sensitive: property.sensitive === true
  }
}

const registeredFormats = new Set<string>()

function registered(property: Property): string {
  const format = valueFormat(property)
  if (!registeredFormats.has(format.name)) {
    registeredFormats.add(format.name)
    convict.addFormat({
      name: format.name,
      // Pass invalid text through so that it fails in `validate`. Throwing here would abort convict's `load` before validation.
      coerce: (value: string) => format.parse(value) ?? value,
      validate: (value: unknown) => {
        if (!format.accepts(value)) throw new Error(`expected ${format.expected}`)
      }
    })
  }
  return format.name
}

/** Passes lists to convict as arrays. For every other type, multiple items are joined with commas. */
function textOrItems({ type }: Property, value: string | readonly string[]): string | readonly string[] {
  return typeof value === 'string' || type === 'list' ? value : value.join(',')
}

/** Describes the values that convict rejected. Unlike convict's own messages, the descriptions name the source and hide secrets. */
function explain(entries: readonly ResolvedProperty[], error: unknown): string[] {
  const problems: string[] = []
  for (const entry of entries) {
    const format = valueFormat(entry.match.property)
    if (!format.accepts(format.parse(entry.text)))
      problems.push(`${describeProperty(entry)}; expected ${format.expected}.`)
  }
  if (problems.length === 0) throw error
  return problems
}
