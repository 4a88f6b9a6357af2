import type { FastifyInstance } from 'fastify'

/**
 * Lists all routes, to answer 405 for a known path with a wrong method, and 404 for an unknown path. Refuses a route without an
 * operation, so that no route is left unprotected by mistake.
 */
export class RouteTable {
  readonly #routes: { readonly methods: readonly string[]; readonly pattern: RegExp }[] = []

  constructor(app: FastifyInstance) {
    app.addHook('onRoute', route => {
      if (route.config?.operation === undefined) {
        throw new Error(
          `The route ${route.method} ${route.url} does not say what its caller must be allowed to do`
        )
      }
      const methods = Array.isArray(route.method) ? route.method : [route.method]
      this.#routes.push({ methods, pattern: toPattern(route.url) })
    })
  }

  /** The methods that exist for the path of this URL. */
  methodsOf(url: string): string[] {
    const path = url.split('?')[0]!
    const methods = this.#routes.filter(({ pattern }) => pattern.test(path)).flatMap(route => route.methods)
    return [...new Set(methods)].sort()
  }
}

function toPattern(url: string): RegExp {
  const escaped = url.replace(/[.+*^${}()|[\]\\]/g, '\\$&')
  return new RegExp(`^${escaped.replace(/:[^/]+/g, '[^/]+').replace(/\\\*$/, '.*')}$`)
}
