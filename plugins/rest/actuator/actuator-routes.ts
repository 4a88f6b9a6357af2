import { type Infer, Type } from '../../../src/api/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { requestPath } from '../incoming-request.js'
import { ACTUATOR_ROUTE_DEFAULTS, actuatorMediaType, describeActuatorResponse } from './actuator-json.js'
import { type EnvironmentRoutesOptions, environmentRoutes } from './environment-routes.js'
import { type HealthRoutesOptions, healthRoutes } from './health-routes.js'
import { type LoggersRoutesOptions, loggersRoutes } from './loggers-routes.js'
import { type MetricsRoutesOptions, metricsRoutes, prometheusRoute } from './metrics-routes.js'

export interface ActuatorOptions extends HealthRoutesOptions, MetricsRoutesOptions, EnvironmentRoutesOptions {
  /** The prefix of the actuator's paths. It is either empty, or starts with a slash and does not end with one. */
  readonly basePath: string
  readonly exposes: (endpoint: string) => boolean
  /** Whether to omit the list of endpoints at the base path. */
  readonly hidesLinks?: boolean
  readonly app: { readonly name: string; readonly description: string; readonly version: string } | undefined
  readonly logging: LoggersRoutesOptions['logging']
}

interface Endpoint {
  readonly name: string
  /** Additional links of the endpoint, as URI templates by name. */
  readonly templates?: Readonly<Record<string, string>>
  readonly routes: readonly HttpRoute[]
}

/** Returns the routes of the exposed `/actuator` endpoints, plus an index route that lists them. */
export function actuatorRoutes(options: ActuatorOptions): HttpRoute[] {
  const endpoints = allEndpoints(options).filter(({ name }) => options.exposes(name))
  const routes = endpoints.flatMap(endpoint => endpoint.routes)
  // If the base path is empty, omit the index route, because `/` serves the dashboard.
  if (options.basePath === '' || options.hidesLinks) return routes
  const Link = Type.Object({ href: Type.String(), templated: Type.Boolean() })
  const linksRoute = defineRoute({
    ...ACTUATOR_ROUTE_DEFAULTS,
    path: options.basePath,
    summary: 'List the exposed endpoints',
    responses: {
      200: describeActuatorResponse(
        'Links to the endpoints, keyed by name',
        Type.Object({ _links: Type.Dictionary(Link) })
      )
    },
    handle(request) {
      const base = `${request.protocol}://${request.host}${requestPath(request)}`
      const links: Record<string, Infer<typeof Link>> = { self: { href: base, templated: false } }
      for (const { name, templates = {} } of endpoints) {
        links[name] = { href: `${base}/${name}`, templated: false }
        for (const [link, path] of Object.entries(templates))
          links[link] = { href: `${base}/${name}/${path}`, templated: true }
      }
      return { type: actuatorMediaType(request), json: { _links: links } }
    }
  })
  return [...routes, linksRoute]
}

function allEndpoints(options: ActuatorOptions): Endpoint[] {
  return [
    { name: 'health', templates: { 'health-path': '{*path}' }, routes: healthRoutes(options) },
    { name: 'info', routes: [infoRoute(options)] },
    {
      name: 'metrics',
      templates: { 'metrics-requiredMetricName': '{requiredMetricName}' },
      routes: metricsRoutes(options)
    },
    { name: 'prometheus', routes: [prometheusRoute(options)] },
    { name: 'loggers', templates: { 'loggers-name': '{name}' }, routes: loggersRoutes(options) },
    { name: 'env', templates: { 'env-toMatch': '{toMatch}' }, routes: environmentRoutes(options) }
  ]
}

/** Returns the route of `/actuator/info`. Probes and client test suites read `app.version` from it. */
function infoRoute({ basePath, app }: ActuatorOptions): HttpRoute {
  const App = Type.Object({ name: Type.String(), description: Type.String(), version: Type.String() })
  return defineRoute({
    ...ACTUATOR_ROUTE_DEFAULTS,
    path: `${basePath}/info`,
    summary: 'Get the product name and version',
    responses: {
      200: describeActuatorResponse(
        '`version` is the supported Axon Server protocol version',
        Type.Object({ app: Type.Optional(App) })
      )
    },
    handle: request => ({ type: actuatorMediaType(request), json: { app } })
  })
}
