import type { JsonSchema } from './route-description.js'

let loaded: Promise<typeof import('./find-violation.js')> | undefined

/** Like `findViolation`, but loads Ajv on first use, so that a node that serves only health probes avoids the cost of loading it. */
export async function findSchemaViolation(schema: JsonSchema, value: unknown) {
  loaded ??= import('./find-violation.js')
  return (await loaded).findViolation(schema, value)
}
