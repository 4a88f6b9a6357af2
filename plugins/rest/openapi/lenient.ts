import type { JsonSchema } from '../../../src/wire/index.js'

/** The schema of a body in which each optional member may also be null: Java clients write null for what they leave out. */
export function lenient(schema: JsonSchema): JsonSchema {
  const {
    properties,
    items,
    required = []
  } = schema as { properties?: Record<string, JsonSchema>; items?: JsonSchema; required?: string[] }
  if (typeof items === 'object') return { ...schema, items: lenient(items) }
  if (properties === undefined) return schema
  const members = Object.entries(properties).map(([name, member]) => [
    name,
    required.includes(name) ? lenient(member) : nullable(lenient(member))
  ])
  return { ...schema, properties: Object.fromEntries(members) }
}

export function nullable(schema: JsonSchema): JsonSchema {
  return {
    ...schema,
    ...(schema.type !== undefined && { type: [...new Set([schema.type, 'null'].flat())] }),
    ...(Array.isArray(schema.enum) && { enum: [...new Set([...schema.enum, null])] })
  }
}
