import type { FastifyInstance, FastifyRequest } from 'fastify'
import type { BodyDescription, JsonSchema, ParameterDescription } from '../../../src/wire/index.js'
import { BadRequest, jsonBody } from '../parameters.js'
import { lenient } from './lenient.js'

/** The spellings of flags that Spring accepts, and that scripts therefore use. */
const TRUE = /^(true|yes|on|1)$/i
const FALSE = /^(false|no|off|0)$/i

const bodySchemas = new WeakMap<JsonSchema, JsonSchema>()

/** Checks each request against the description of its route: after the guard, and before the route runs. Routes get a flag as `true` or `false`. */
export function checkInput(app: FastifyInstance): void {
  app.addHook('preHandler', async request => {
    const { parameters = [], body } = request.routeOptions.config?.description ?? {}
    for (const parameter of parameters) await checkParameter(request, parameter)
    if (body !== undefined) await checkBody(request, body)
  })
}

async function checkParameter(request: FastifyRequest, parameter: ParameterDescription): Promise<void> {
  const { name, schema, required = parameter.in === 'path' } = parameter
  const kind = parameter.in === 'header' ? 'header' : 'parameter'
  // Scripts send an empty text for an option that they do not need.
  const texts = [partOf(request, parameter)[keyOf(parameter)] ?? []]
    .flat()
    .filter(text => required || text !== '')
  if (required && texts.length === 0)
    throw new BadRequest(`Required request ${kind} '${name}' is missing. ${parameter.description}`)
  const isAnyText =
    schema.type === 'string' && Object.keys(schema).every(key => key === 'type' || key === 'default')
  if (texts.length === 0 || isAnyText) return
  const values =
    schema.type === 'array'
      ? [texts.map(text => parse(text, (schema.items ?? {}) as JsonSchema))]
      : texts.map(text => parse(text, schema))
  for (const value of values) {
    const mismatch = await mismatchOf(schema, value)
    if (mismatch !== undefined) throw new BadRequest(`The ${kind} '${name}' ${mismatch.complaint}`)
  }
  if (typeof values[0] === 'boolean') partOf(request, parameter)[keyOf(parameter)] = String(values[0])
}

async function checkBody(
  request: FastifyRequest,
  { schema, type = 'application/json', required }: BodyDescription
): Promise<void> {
  if (schema === undefined || type !== 'application/json' || (!required && !request.body)) return
  if (!bodySchemas.has(schema)) bodySchemas.set(schema, lenient(schema))
  const mismatch = await mismatchOf(bodySchemas.get(schema)!, jsonBody(request))
  if (mismatch === undefined) return
  const { place, complaint } = mismatch
  throw new BadRequest(place === '' ? `The body ${complaint}` : `In the body, '${place}' ${complaint}`)
}

/** Loads the validator late, so that a node that answers only probes does not pay for it. */
async function mismatchOf(schema: JsonSchema, value: unknown) {
  return (await import('./schema-check.js')).mismatchOf(schema, value)
}

function partOf({ params, query, headers }: FastifyRequest, { in: place }: ParameterDescription) {
  return { path: params, query, header: headers }[place] as Record<string, string | string[] | undefined>
}

function keyOf({ name, in: place }: ParameterDescription): string {
  return place === 'header' ? name.toLowerCase() : name
}

/** The value that the text stands for. A text that stands for none is returned, and so fails the check. */
function parse(text: string, { type }: JsonSchema): unknown {
  const types = [type].flat()
  if (types.includes('integer') && /^-?\d+$/.test(text)) return Number(text)
  if (types.includes('number') && /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text)) return Number(text)
  if (types.includes('boolean') && (TRUE.test(text) || FALSE.test(text))) return TRUE.test(text)
  return text
}
