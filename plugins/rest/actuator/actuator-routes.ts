import type {
  ConfigurationReport,
  HealthCheck,
  HealthStatus,
  LoggerControl,
  MetricsSource
} from '../../../src/kernel/index.js'
import { ACTUATOR } from '../descriptions/actuator.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import type { RestOptions } from '../rest-options.js'
import { sendActuatorJson } from './actuator-json.js'
import { environmentRoutes } from './environment-routes.js'
import { healthRoutes } from './health-routes.js'
import { loggersRoutes } from './loggers-routes.js'
import { metricsRoutes, prometheusRoutes } from './metrics-routes.js'

export interface ActuatorOptions {
  /** Empty, or with a slash at its beginning and none at its end. */
  readonly basePath: string
  readonly exposes: (endpoint: string) => boolean
  /** The base path does not list the endpoints. */
  readonly hidesLinks?: boolean
  readonly app: { readonly name: string; readonly description: string; readonly version: string } | undefined
  readonly checks: readonly HealthCheck[]
  readonly showsDetails: RestOptions['showsDetails']
  readonly healthCode: (status: HealthStatus) => number
  /** Whether liveness and readiness have paths of their own. */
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
  readonly routes: Routes
}

/** The exposed endpoints of `/actuator`: health, metrics, loggers and so on. */
export function actuatorRoutes(options: ActuatorOptions): Routes {
  const endpoints = allEndpoints(options).filter(({ name }) => options.exposes(name))
  return app => {
    for (const { routes } of endpoints) routes(app)
    // With an empty base path there is no list of links, because `/` is the dashboard.
    if (options.basePath === '' || options.hidesLinks) return
    app.get(options.basePath, needs('OPEN', ACTUATOR.links), async (request, reply) => {
      const base = `${request.protocol}://${request.host}${request.url.split('?')[0]}`
      const links = [['self', ''] as const, ...endpoints.flatMap(endpoint => endpoint.links)].map(
        ([name, path]) => [name, { href: base + path, templated: path.includes('{') }]
      )
      return sendActuatorJson(request, reply, JSON.stringify({ _links: Object.fromEntries(links) }))
    })
  }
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
    { name: 'info', links: [['info', '/info']], routes: infoRoutes(options) },
    {
      name: 'metrics',
      links: [
        ['metrics', '/metrics'],
        ['metrics-requiredMetricName', '/metrics/{requiredMetricName}']
      ],
      routes: metricsRoutes(options)
    },
    { name: 'prometheus', links: [['prometheus', '/prometheus']], routes: prometheusRoutes(options) },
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

/** `/actuator/info`. Probes and client test suites read `app.version`. */
function infoRoutes({ basePath, app: description }: ActuatorOptions): Routes {
  const body = JSON.stringify({ app: description })
  return app => {
    app.get(`${basePath}/info`, needs('OPEN', ACTUATOR.info), async (request, reply) =>
      sendActuatorJson(request, reply, body)
    )
  }
}
