import type { JsonSchema } from '../../../src/wire/index.js'

/** The JSON Schema keywords that this file uses to traverse nested schemas. */
interface Structure {
  readonly properties?: Readonly<Record<string, JsonSchema>>
  readonly required?: readonly string[]
  readonly additionalProperties?: JsonSchema | boolean
  readonly items?: JsonSchema
}

const PLACEHOLDERS: Readonly<Record<string, unknown>> = {
  string: 'string',
  integer: 0,
  number: 0,
  boolean: false
}

/** Returns a body schema that also allows `null` for every optional member, because Java clients send `null` for unset fields. */
export function allowNulls(schema: JsonSchema): JsonSchema {
  const { properties, items, required = [] }: Structure = schema
  if (typeof items === 'object') return { ...schema, items: allowNulls(items) }
  if (properties === undefined) return schema
  const members = Object.entries(properties).map(([name, member]) => [
    name,
    required.includes(name) ? allowNulls(member) : nullable(allowNulls(member))
  ])
  return { ...schema, properties: Object.fromEntries(members) }
}

/** Deletes from `value` all optional members that are `null`. `value` must match `allowNulls(schema)`. */
export function deleteNulls(schema: JsonSchema, value: unknown): void {
  if (typeof value !== 'object' || value === null) return
  const { properties = {}, items, required = [] }: Structure = schema
  if (Array.isArray(value) && typeof items === 'object') for (const item of value) deleteNulls(items, item)
  const members = value as Record<string, unknown>
  for (const [name, member] of Object.entries(properties)) {
    if (members[name] === null && !required.includes(name)) delete members[name]
    else deleteNulls(member, members[name])
  }
}

/** Assembles an example value from the `examples`, defaults and enums within a schema, with placeholders for the rest. */
export function buildExample(schema: JsonSchema): unknown {
  const { properties, additionalProperties: values, items }: Structure = schema
  const [example] = (schema.examples ?? schema.enum ?? [schema.default]) as unknown[]
  if (example !== undefined) return example
  const [type] = [schema.type].flat()
  if (type === 'array') return items === undefined ? [] : [buildExample(items)]
  if (type !== 'object') return PLACEHOLDERS[String(type)] ?? null
  const members = properties ?? (typeof values === 'object' ? { key: values } : {})
  return Object.fromEntries(Object.entries(members).map(([name, member]) => [name, buildExample(member)]))
}

function nullable(schema: JsonSchema): JsonSchema {
  return {
    ...schema,
    ...(schema.type !== undefined && { type: [...new Set([schema.type, 'null'].flat())] }),
    ...(Array.isArray(schema.enum) && { enum: [...new Set([...schema.enum, null])] })
  }
}
