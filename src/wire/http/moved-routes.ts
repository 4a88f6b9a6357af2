import type { HttpRoute } from './http-routes.js'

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

/** Returns the moved ones among `routes` under their former paths, for the command line and the scripts of release 0.5 (ADR 51). */
export function formerRoutes(routes: readonly HttpRoute[]): HttpRoute[] {
  return routes.flatMap(route => {
    const path = route.path === '/v1/public/health-report' ? '/v1/public/verdict' : formerPathOf(route.path)
    return path === undefined ? [] : { ...route, path }
  })
}
