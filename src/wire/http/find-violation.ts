import { Ajv, type ErrorObject } from 'ajv'
import type { JsonSchema } from './route-description.js'

/** Describes how a value violates its schema. The description never includes the value, which may be a password. */
export interface SchemaViolation {
  /** The location of the problem, such as `roles[0].node`. Empty if the value as a whole is invalid. */
  readonly path: string
  /** What is wrong, such as `must be a string`. */
  readonly problem: string
}

const TYPES: Readonly<Record<string, string>> = {
  string: 'a string',
  integer: 'an integer',
  number: 'a number',
  boolean: 'true or false',
  array: 'an array',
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

/** Returns the first mismatch, or undefined if the value is valid. Reuse schema objects: each object is compiled once and cached. */
export function findViolation(schema: JsonSchema, value: unknown): SchemaViolation | undefined {
  const validate = ajv.compile(schema)
  if (validate(value)) return undefined
  const error = validate.errors![0]!
  const keys = error.instancePath
    .split('/')
    .slice(1)
    .map(key => key.replaceAll('~1', '/').replaceAll('~0', '~'))
  const member: string | undefined = error.params.missingProperty ?? error.params.additionalProperty
  if (member !== undefined) keys.push(member)
  const path = keys.map(key => (/^\d+$/.test(key) ? `[${key}]` : `.${key}`)).join('')
  return { path: path.replace(/^\./, ''), problem: describeProblem(error) }
}

function describeProblem({ keyword, params, parentSchema = {}, message }: ErrorObject): string {
  if (keyword === 'required')
    return `is missing: it must be ${expected(parentSchema.properties?.[params.missingProperty] ?? {})}`
  if (keyword === 'additionalProperties') return 'is not allowed'
  if (['type', 'enum', 'minimum', 'maximum'].includes(keyword)) return `must be ${expected(parentSchema)}`
  if (['minLength', 'minItems'].includes(keyword) && params.limit === 1) return 'must not be empty'
  return String(message).replace('NOT', 'not')
}

function expected({ type, enum: values, minimum, maximum }: JsonSchema): string {
  if (Array.isArray(values)) return `one of ${values.filter(value => value !== null).join(', ')}`
  const kind =
    [type]
      .flat()
      .flatMap(name => TYPES[String(name)] ?? [])
      .join(', or ') || 'a value'
  if (minimum === undefined) return maximum === undefined ? kind : `${kind} of at most ${maximum}`
  return maximum === undefined ? `${kind} of at least ${minimum}` : `${kind} from ${minimum} to ${maximum}`
}
