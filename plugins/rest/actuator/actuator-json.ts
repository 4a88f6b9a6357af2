import type { HttpRequest, JsonSchema } from '../../../src/wire/index.js'

const ACTUATOR_JSON = 'application/vnd.spring-boot.actuator.v3+json'

/** The fields shared by the read-only actuator routes. */
export const ACTUATOR_ROUTE_DEFAULTS = {
  method: 'GET',
  operation: 'OPEN',
  group: 'Health and metrics'
} as const

export function describeActuatorResponse<Schema extends JsonSchema>(description: string, schema: Schema) {
  return { description, type: ACTUATOR_JSON, schema }
}

/** Returns the media type for a response: plain JSON if the client accepts it, otherwise the type of Spring Boot's actuator. */
export function actuatorMediaType({ headers }: Pick<HttpRequest, 'headers'>): string {
  return /(^|[,\s])application\/json\b/i.test(String(headers.accept)) ? 'application/json' : ACTUATOR_JSON
}
