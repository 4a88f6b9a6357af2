import type { FastifyContextConfig } from 'fastify'
import type { Operation, RouteDescription } from '../../src/wire/index.js'

declare module 'fastify' {
  interface FastifyContextConfig {
    readonly operation?: Operation
    readonly description?: RouteDescription | undefined
    /** For routes that say themselves in which context the caller needs the right. Undefined as result: in any one. */
    readonly checkedContext?: (request: FastifyRequest) => string | undefined
    /** The operation is needed only by browsers: the route gives no data to other callers. */
    readonly isPage?: boolean
  }
}

/** Options of a route: the operation that its caller must be allowed to do. `RouteTable` refuses a route without them. */
export function needs(
  operation: Operation,
  description?: RouteDescription
): { readonly config: FastifyContextConfig } {
  return { config: { operation, description } }
}
