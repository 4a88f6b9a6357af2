import { parseBoolean } from '../../../src/kernel/index.js'
import {
  BadRequest,
  type BodyDescription,
  findSchemaViolation,
  type JsonSchema,
  type ParameterDescription,
  type RouteInput
} from '../../../src/wire/index.js'
import { type IncomingRequest, parseJsonBody } from '../incoming-request.js'
import { allowNulls, deleteNulls } from './schemas.js'

/** Ajv caches by object identity, so each body schema is derived only once. */
const bodySchemas = new WeakMap<JsonSchema, JsonSchema>()

/**
 * Validates a request against the description of its route, and returns its input. Throws a `BadRequest` for the first mismatch. Also
 * rewrites the request's boolean parameters to `true` or `false`, for handlers that read the raw query.
 */
export async function validateRequest(request: IncomingRequest): Promise<RouteInput> {
  const { parameters = [], body } = request.route?.description ?? {}
  const values: Record<ParameterDescription['in'], Record<string, unknown>> = {
    path: { ...request.params },
    query: {},
    header: {}
  }
  for (const parameter of parameters)
    values[parameter.in][parameter.name] = await readParameter(request, parameter)
  return { params: values.path, query: values.query, body: body && (await readBody(request, body)) }
}

async function readParameter(request: IncomingRequest, parameter: ParameterDescription): Promise<unknown> {
  const { name, schema, required = parameter.in === 'path' } = parameter
  const source = { path: request.params, query: request.query, header: request.headers }[parameter.in]
  const [kind, key] = parameter.in === 'header' ? ['header', name.toLowerCase()] : ['parameter', name]
  const sent = [source[key] ?? []].flat()
  if (required && sent.length === 0)
    throw new BadRequest(`Required request ${kind} '${name}' is missing. ${parameter.description}`.trimEnd())
  // For a repeated string parameter, use the first value even if it is empty, because the guard checked that value.
  if (schema.type === 'string' && Object.keys(schema).every(key => key === 'type' || key === 'default'))
    return sent[0] || (schema.default ?? sent[0])
  // Scripts send an empty string for an option that they do not need.
  const texts = sent.filter(text => required || text !== '')
  if (texts.length === 0) return schema.default
  const values =
    schema.type === 'array'
      ? [texts.map(text => convert(text, (schema.items ?? {}) as JsonSchema))]
      : texts.map(text => convert(text, schema))
  for (const value of values) {
    const mismatch = await findSchemaViolation(schema, value)
    if (mismatch !== undefined) throw new BadRequest(`The ${kind} '${name}' ${mismatch.problem}`)
  }
  if (typeof values[0] === 'boolean') source[key] = String(values[0])
  return values[0]
}

async function readBody(
  request: IncomingRequest,
  { schema, type = 'application/json', required }: BodyDescription
): Promise<unknown> {
  if (schema === undefined || type !== 'application/json' || (!required && !request.body)) return undefined
  if (!bodySchemas.has(schema)) bodySchemas.set(schema, allowNulls(schema))
  const body = parseJsonBody(request)
  const mismatch = await findSchemaViolation(bodySchemas.get(schema)!, body)
  if (mismatch !== undefined) {
    const subject = mismatch.path === '' ? 'The request body' : `In the request body, '${mismatch.path}'`
    throw new BadRequest(`${subject} ${mismatch.problem}`)
  }
  deleteNulls(schema, body)
  return body
}

/** Converts a parameter to the type of its schema. Text that cannot be converted is returned as is, and then fails validation. */
function convert(text: string, { type }: JsonSchema): unknown {
  const types = [type].flat()
  if (types.includes('integer') && /^-?\d+$/.test(text)) return Number(text)
  if (types.includes('number') && /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text)) return Number(text)
  // Existing scripts rely on the boolean spellings that Spring accepts.
  if (types.includes('boolean')) return parseBoolean(text) ?? text
  return text
}
