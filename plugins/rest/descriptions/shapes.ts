import {
  type BodyDescription,
  type ContentDescription,
  type ErrorCode,
  type JsonSchema,
  MISSING_NODE_HEADERS,
  type ParameterDescription,
  type RouteDescription
} from '../../../src/wire/index.js'
import { nullable } from '../openapi/schemas.js'

export const TEXT = { type: 'string' }
export const NAME = { type: 'string', minLength: 1 }
export const FLAG = { type: 'boolean', default: false }
export const PROPERTIES = {
  type: 'object',
  additionalProperties: { type: ['string', 'number', 'boolean', 'null'] }
}
export const DONE: ContentDescription = { description: 'Done. The answer is empty.' }

/** How any change of the configuration can fail. */
export const CHANGE_ERRORS: readonly ErrorCode[] = [
  'AXONIQ-1100',
  'AXONIQ-1400',
  'AXONIQ-2100',
  'AXONIQ-2502',
  'AXONIQ-10003'
]

/** Puts descriptions under one heading. */
export function group<Name extends string>(
  heading: string,
  routes: Record<Name, RouteDescription>
): Readonly<Record<Name, RouteDescription>> {
  const entries = Object.entries<RouteDescription>(routes).map(([name, route]) => [
    name,
    { ...route, group: heading }
  ])
  return Object.fromEntries(entries)
}

export function inPath(name: string, description: string, example: string): ParameterDescription {
  return { name, in: 'path', description, schema: TEXT, example }
}

export function optional(name: string, description: string, schema: JsonSchema = TEXT): ParameterDescription {
  return { name, in: 'query', description, schema }
}

export function required(name: string, description: string, example: string): ParameterDescription {
  return { ...optional(name, description), required: true, example }
}

export function object(
  needed: Record<string, JsonSchema>,
  others: Record<string, JsonSchema> = {}
): JsonSchema {
  return { type: 'object', required: Object.keys(needed), properties: { ...needed, ...others } }
}

export function listOf(items: JsonSchema): JsonSchema {
  return { type: 'array', items }
}

export function body(description: string, schema: JsonSchema, example: unknown): BodyDescription {
  return { description, required: true, schema, example }
}

export function text(description: string, example: string, type = 'text/plain'): ContentDescription {
  return { description, type, schema: TEXT, example }
}

/** An answer whose schema follows from its example. Write fractions where they can occur, and use `orNull` and `mapOf`. */
export function json(description: string, example: unknown): ContentDescription {
  return { description, schema: schemaOf(example), example }
}

/** Like `json`, for an answer that is put together from all nodes. */
export function ofAllNodes(description: string, example: unknown): ContentDescription {
  const headers = {
    [MISSING_NODE_HEADERS.silent]: 'The nodes that did not answer, if any. Their part is missing.',
    [MISSING_NODE_HEADERS.older]: 'The nodes that run an older release, if any. Their part is incomplete.'
  }
  return { ...json(description, example), headers }
}

export function accepted(message: string): ContentDescription {
  return json('The change is accepted.', { success: true, message })
}

/** In an example: this value may also be null. */
export function orNull(example: unknown): unknown {
  return new Shaped(example, nullable(schemaOf(example)))
}

/** In an example: an object with any keys. */
export function mapOf(key: string, value: unknown): unknown {
  return new Shaped({ [key]: value }, { type: 'object', additionalProperties: schemaOf(value) })
}

/** In an example: this value may have any type. */
export function anyLike(example: unknown): unknown {
  return new Shaped(example, {})
}

class Shaped {
  constructor(
    private readonly example: unknown,
    readonly schema: JsonSchema
  ) {}

  toJSON(): unknown {
    return this.example instanceof Shaped ? this.example.toJSON() : this.example
  }
}

function schemaOf(example: unknown): JsonSchema {
  if (example instanceof Shaped) return example.schema
  if (example == null) return {}
  if (Array.isArray(example)) return listOf(schemaOf(example[0]))
  if (Number.isInteger(example)) return { type: 'integer', format: 'int64' }
  if (typeof example !== 'object') return { type: typeof example }
  const members = Object.entries(example).map(([name, value]) => [name, schemaOf(value)])
  return { type: 'object', properties: Object.fromEntries(members) }
}
