import type { FastifyInstance } from 'fastify'
import type { Operation, RouteDescription } from '../../src/wire/index.js'

declare module 'fastify' {
  interface FastifyInstance {
    readonly routeTable: RouteTable
  }
}

export interface ListedRoute {
  readonly method: string
  /** Without the context path. */
  readonly path: string
  readonly operation: Operation
  readonly description: RouteDescription | undefined
}

/**
 * Lists all routes, for the API description, to answer 405 for a known path with a wrong method, and 404 for an unknown path. Refuses a route without an
 * operation, so that no route is left unprotected by mistake.
 */
export class RouteTable {
  /** Without the HEAD that each GET has. */
  readonly routes: ListedRoute[] = []
  readonly #patterns: { readonly methods: readonly string[]; readonly pattern: RegExp }[] = []

  constructor(app: FastifyInstance) {
    app.decorate<RouteTable>('routeTable', this)
    app.addHook('onRoute', route => {
      if (route.config?.operation === undefined) {
        throw new Error(
          `The route ${route.method} ${route.url} does not say what its caller must be allowed to do`
        )
      }
      const methods = Array.isArray(route.method) ? route.method : [route.method]
      const { operation, description } = route.config
      for (const method of methods)
        if (method !== 'HEAD')
          this.routes.push({ method, path: route.routePath || '/', operation, description })
      this.#patterns.push({ methods, pattern: toPattern(route.url) })
    })
  }

  /** The methods that exist for the path of this URL. */
  methodsOf(url: string): string[] {
    const path = url.split('?')[0]!
    const methods = this.#patterns.filter(({ pattern }) => pattern.test(path)).flatMap(route => route.methods)
    return [...new Set(methods)].sort()
  }
}

function toPattern(url: string): RegExp {
  const escaped = url.replace(/[.+*^${}()|[\]\\]/g, '\\$&')
  return new RegExp(`^${escaped.replace(/:[^/]+/g, '[^/]+').replace(/\\\*$/, '.*')}$`)
}
