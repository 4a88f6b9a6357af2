import { Ajv, type ErrorObject } from 'ajv'
import type { JsonSchema } from '../../../src/wire/index.js'

/** Where a value differs from its schema. It never contains the value, which may be a password. */
export interface Mismatch {
  /** Such as `roles[0].node`; empty for the whole value. */
  readonly place: string
  /** Such as `must be a text`. */
  readonly complaint: string
}

const TYPES: Readonly<Record<string, string>> = {
  string: 'a text',
  integer: 'a whole number',
  number: 'a number',
  boolean: 'true or false',
  array: 'a list',
  object: 'a JSON object'
}

const ajv = new Ajv({
  strict: false,
  strictNumbers: true,
  meta: false,
  validateSchema: false,
  validateFormats: false,
  verbose: true
})

/** The first mismatch, if there is one. Each schema object is compiled once and kept, so pass the same one each time. */
export function mismatchOf(schema: JsonSchema, value: unknown): Mismatch | undefined {
  const validate = ajv.compile(schema)
  if (validate(value)) return undefined
  const error = validate.errors![0]!
  const steps = error.instancePath
    .split('/')
    .slice(1)
    .map(step => step.replaceAll('~1', '/').replaceAll('~0', '~'))
  const member: string | undefined = error.params.missingProperty ?? error.params.additionalProperty
  if (member !== undefined) steps.push(member)
  const places = steps.map(step => (/^\d+$/.test(step) ? `[${step}]` : `.${step}`))
  return { place: places.join('').replace(/^\./, ''), complaint: complaintOf(error) }
}

function complaintOf({ keyword, params, parentSchema = {}, message }: ErrorObject): string {
  if (keyword === 'required')
    return `is missing: it must be ${expected(parentSchema.properties?.[params.missingProperty] ?? {})}`
  if (keyword === 'additionalProperties') return 'is not known'
  if (['type', 'enum', 'minimum', 'maximum'].includes(keyword)) return `must be ${expected(parentSchema)}`
  if (['minLength', 'minItems'].includes(keyword) && params.limit === 1) return 'must not be empty'
  return String(message).replace('NOT', 'not')
}

function expected({ type, enum: values, minimum, maximum }: JsonSchema): string {
  if (Array.isArray(values)) return `one of ${values.filter(value => value !== null).join(', ')}`
  const kinds = [type].flat().flatMap(name => TYPES[String(name)] ?? [])
  const from = minimum === undefined ? '' : ` from ${minimum}`
  const to = maximum === undefined ? '' : ` up to ${maximum}`
  return `${kinds.join(', or ') || 'a value'}${from}${to}`
}
