import type { JsonSchema } from './route-description.js'

/** Like `findViolation`, but loads Ajv on first use, so that a node that serves only health probes avoids the cost of loading it. */
export async function findSchemaViolation(schema: JsonSchema, value: unknown) {
  return (await import('./find-violation.js')).findViolation(schema, value)
}
