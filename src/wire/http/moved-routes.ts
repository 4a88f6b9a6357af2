import { BadRequest, type HttpRoute } from './http-routes.js'

/** The paths that release 0.5 serves below `/v1` instead. Each may be a route's pattern, or the path and query of a request. */
const MOVED = [
  /^\/internal\/(backups|encryption|erasures|persistent-streams|processors|recoveries|repair|scheduled-events|scrub)([/?]|$)/,
  /^\/internal\/quarantine(\/[^/]+(\/restore)?)?(\?|$)/,
  /^\/internal\/(cluster|context|replicationgroups)\/[^/]+\/(check|dcb|role|transfer-leadership)(\?|$)/
]

/** Returns the path under which a node of release 0.5 serves an internal route, or undefined if the route has not moved. */
export function formerPathOf(path: string): string | undefined {
  return MOVED.some(pattern => pattern.test(path)) ? path.replace('/internal/', '/v1/') : undefined
}

/**
 * Returns routes that respond with status 410 where the command line of release 0.5 expects one of `routes`. It would take a 404 for a
 * missing plugin, and its request might match another route.
 */
export function goneRoutes(routes: readonly HttpRoute[]): HttpRoute[] {
  return routes.flatMap(({ method, path }) => {
    const former = path === '/v1/public/health-report' ? '/v1/public/verdict' : formerPathOf(path)
    return former === undefined
      ? []
      : { method, path: former, operation: 'AUTHENTICATED', audit: false, handle: refuse }
  })
}

function refuse(): never {
  throw new BadRequest(
    'This route was removed in Myelin 1.0. Nothing was changed. Use the myelin command of the version that this node runs',
    410
  )
}
