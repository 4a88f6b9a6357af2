import type { Operation } from '../../src/wire/index.js'

declare module 'fastify' {
  interface FastifyContextConfig {
    readonly operation?: Operation
    /** The operation is needed only by browsers: the route gives no data to other callers. */
    readonly isPage?: boolean
  }
}

/** Options of a route: the operation that its caller must be allowed to do. `RouteTable` refuses a route without them. */
export function needs(operation: Operation): { readonly config: { readonly operation: Operation } } {
  return { config: { operation } }
}
