import { Type } from '../../../src/api/index.js'
import type {
  ConfigurationReport,
  HealthCheck,
  HealthStatus,
  LoggerControl,
  MetricsSource
} from '../../../src/kernel/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { requestPath } from '../incoming-request.js'
import type { RestOptions } from '../rest-options.js'
import { ACTUATOR_GET, actuatorContent, actuatorType } from './actuator-json.js'
import { environmentRoutes } from './environment-routes.js'
import { healthRoutes } from './health-routes.js'
import { loggersRoutes } from './loggers-routes.js'
import { metricsRoutes, prometheusRoute } from './metrics-routes.js'

export interface ActuatorOptions {
  /** The prefix of the actuator's paths: either empty, or with a leading slash and no trailing one. */
  readonly basePath: string
  readonly exposes: (endpoint: string) => boolean
  /** Whether to omit the list of endpoints at the base path. */
  readonly hidesLinks?: boolean
  readonly app: { readonly name: string; readonly description: string; readonly version: string } | undefined
  readonly checks: readonly HealthCheck[]
  readonly showsDetails: RestOptions['showsDetails']
  readonly healthCode: (status: HealthStatus) => number
  /** Whether to serve the liveness and readiness probes at their own paths. */
  readonly probes: boolean
  readonly sources: readonly MetricsSource[]
  readonly nodeName: string
  readonly logging: Pick<LoggerControl, 'logger' | 'levels' | 'setLevel'>
  readonly configuration: ConfigurationReport
  readonly profiles: readonly string[]
}

interface Endpoint {
  readonly name: string
  readonly links: readonly (readonly [name: string, path: string])[]
  readonly routes: readonly HttpRoute[]
}

/** Returns the routes of the exposed `/actuator` endpoints, and the route that links to them. */
export function actuatorRoutes(options: ActuatorOptions): HttpRoute[] {
  const endpoints = allEndpoints(options).filter(({ name }) => options.exposes(name))
  const routes = endpoints.flatMap(endpoint => endpoint.routes)
  // An empty base path has no list of links, because `/` is the dashboard.
  if (options.basePath === '' || options.hidesLinks) return routes
  const Link = Type.Object({ href: Type.String(), templated: Type.Boolean() })
  const linksRoute = defineRoute({
    ...ACTUATOR_GET,
    path: options.basePath,
    summary: 'List the exposed endpoints',
    responses: { 200: actuatorContent('The links by name', Type.Object({ _links: Type.Dictionary(Link) })) },
    handle(request) {
      const base = `${request.protocol}://${request.host}${requestPath(request)}`
      const links = [['self', ''] as const, ...endpoints.flatMap(endpoint => endpoint.links)].map(
        ([name, path]) => [name, { href: base + path, templated: path.includes('{') }] as const
      )
      return { type: actuatorType(request), json: { _links: Object.fromEntries(links) } }
    }
  })
  return [...routes, linksRoute]
}

function allEndpoints(options: ActuatorOptions): Endpoint[] {
  return [
    {
      name: 'health',
      links: [
        ['health', '/health'],
        ['health-path', '/health/{*path}']
      ],
      routes: healthRoutes(options)
    },
    { name: 'info', links: [['info', '/info']], routes: [infoRoute(options)] },
    {
      name: 'metrics',
      links: [
        ['metrics', '/metrics'],
        ['metrics-requiredMetricName', '/metrics/{requiredMetricName}']
      ],
      routes: metricsRoutes(options)
    },
    { name: 'prometheus', links: [['prometheus', '/prometheus']], routes: [prometheusRoute(options)] },
    {
      name: 'loggers',
      links: [
        ['loggers', '/loggers'],
        ['loggers-name', '/loggers/{name}']
      ],
      routes: loggersRoutes(options)
    },
    {
      name: 'env',
      links: [
        ['env', '/env'],
        ['env-toMatch', '/env/{toMatch}']
      ],
      routes: environmentRoutes(options)
    }
  ]
}

/** Returns the route of `/actuator/info`. Probes and client test suites read `app.version` from it. */
function infoRoute({ basePath, app }: ActuatorOptions): HttpRoute {
  const App = Type.Object({ name: Type.String(), description: Type.String(), version: Type.String() })
  return defineRoute({
    ...ACTUATOR_GET,
    path: `${basePath}/info`,
    summary: 'Get the product name and version',
    responses: {
      200: actuatorContent(
        '`version` is the supported Axon Server protocol version',
        Type.Object({ app: Type.Optional(App) })
      )
    },
    handle: request => ({ type: actuatorType(request), json: { app } })
  })
}
