import type { Socket } from 'node:net'
import { hostname } from 'node:os'
import { Administration } from '../../src/cluster/index.js'
import {
  Admission,
  Clock,
  ConfigurationReport,
  DashboardAddress,
  definePlugin,
  HealthCheck,
  KernelInfo,
  Logger,
  LoggerControl,
  MetricsSource,
  type Services,
  type Settings,
  systemClock
} from '../../src/kernel/index.js'
import { MessagingToken } from '../../src/messaging/index.js'
import {
  AccessGate,
  activeAccessGate,
  BrowserPages,
  createPortCheck,
  HttpEndpoint,
  type HttpRoute,
  HttpRoutes,
  Interceptor,
  resolvePortTls,
  Tls
} from '../../src/wire/index.js'
import { createAuthGuard } from './access/guard.js'
import { currentUserRoute, loginRoutes, plainLoginPage } from './access/login-routes.js'
import { Sessions } from './access/sessions.js'
import { actuatorRoutes } from './actuator/actuator-routes.js'
import { logSecuritySettings } from './audit.js'
import { HttpListener } from './http-listener.js'
import { logMeters } from './meters/log-meters.js'
import { LoopDelay } from './meters/loop-delay.js'
import { processMeters } from './meters/process-meters.js'
import { RequestMeters } from './meters/request-meters.js'
import { openApiRoutes } from './openapi/document-routes.js'
import { swaggerRoutes } from './openapi/swagger-routes.js'
import { NO_DASHBOARD_MESSAGE, rootRoutes, thirdPartyRoute, versionRoute } from './page-route.js'
import { readinessHealth } from './readiness.js'
import { type RestOptions, restOptions } from './rest-options.js'

/** Opens the HTTP port, and serves the routes of all plugins along with login, OpenAPI and the actuator. */
export default definePlugin({
  name: 'rest',
  version: '1.0.0',
  kernel: '*',
  provides: [DashboardAddress, HttpEndpoint],
  requires: [
    Admission,
    Administration,
    MessagingToken,
    Clock,
    KernelInfo,
    Logger,
    LoggerControl,
    ConfigurationReport
  ],
  optional: [Tls, AccessGate, BrowserPages],
  collects: [Interceptor, HttpRoutes, HealthCheck, MetricsSource],
  register: ({ services }) => {
    services.bind(DashboardAddress, () => ({}))
    services.bind(HttpEndpoint, () => ({}))
  },
  check: createPortCheck('http'),
  start: async ({ services, settings, log }) => {
    const options = restOptions(settings)
    const { hosts, port, contextPath, trustProxy, connectionsMax, actuatorPort } = options
    const audit = services.get(Logger).child({ logger: 'AUDIT.rest' })
    logSecuritySettings(settings, audit)
    const requests = new RequestMeters(services.get(Clock))
    const loopDelay = new LoopDelay(systemClock)
    const open: HttpListener[] = []
    const sources = () =>
      [requests, sessions, loopDelay, ...open].flatMap(source => [...source.measurements()])
    const actuator = actuatorRoutes(actuatorOptions(services, settings, options, { measurements: sources }))
    const gate = activeAccessGate(services, settings)
    const sessions = new Sessions(
      services.get(Clock),
      options.sessionTimeoutMs,
      settings.boolean('server.servlet.session.cookie.secure')
    )
    const tls = resolvePortTls(services, settings, 'http')
    const clientOf = (socket: Socket) => tls?.clientOf(socket)
    const { hostName, internalHostName } = services.get(MessagingToken).node
    const common = {
      allowedHosts: [hostName, internalHostName, hostname(), ...settings.list('myelin.http.allowed-hosts')],
      guard: gate && createAuthGuard({ gate, sessions, clientOf }),
      product: productName(services, settings),
      version: productVersion(services, settings),
      trustProxy,
      connectionsMax,
      admission: services.get(Admission),
      requests,
      audit,
      log: log.child({ logger: 'io.axoniq.axonserver.rest' })
    }
    const main = new HttpListener({ ...common, tls, hosts, port, portProperty: 'server.port', contextPath })
    open.push(main)
    const { product } = services.get(KernelInfo)
    const pages = services.find(BrowserPages)
    if (pages === undefined) log.info({}, NO_DASHBOARD_MESSAGE)
    const hasDocument = settings.boolean('springdoc.api-docs.enabled')
    const routes: readonly HttpRoute[] = [
      ...(actuatorPort === undefined ? actuator : []),
      ...(hasDocument ? openApiRoutes(common, () => routes) : []),
      ...(hasDocument && settings.boolean('springdoc.swagger-ui.enabled') ? swaggerRoutes() : []),
      ...rootRoutes(product, contextPath, pages),
      versionRoute(common),
      thirdPartyRoute(),
      currentUserRoute(),
      ...(gate === undefined ? [] : loginRoutes(pages ?? plainLoginPage(product), gate, sessions)),
      ...services.all(HttpRoutes).flatMap(contribution => contribution.routes)
    ]
    await main.listen(routes)
    services.get(HttpEndpoint).port = main.port
    if (pages !== undefined) services.get(DashboardAddress).url = main.url(hostName)
    if (actuatorPort === undefined) return [...open, loopDelay]
    const own = new HttpListener({
      ...common,
      tls: resolvePortTls(services, settings, 'actuator'),
      hosts: options.actuatorHosts,
      port: actuatorPort,
      portProperty: 'management.server.port',
      contextPath: ''
    })
    open.push(own)
    await own.listen(actuator).catch(async error => {
      await main.close()
      throw error
    })
    return [...open, loopDelay]
  },
  stop: async (_context, running) => {
    await Promise.all(running.map(part => part.close()))
  }
})

function actuatorOptions(services: Services, settings: Settings, options: RestOptions, http: MetricsSource) {
  const info = services.get(KernelInfo)
  const administration = services.get(Administration)
  const logging = services.get(LoggerControl)
  const app = {
    name: productName(services, settings),
    description: settings.string('info.app.description') ?? info.product,
    version: productVersion(services, settings)
  }
  return {
    basePath: options.actuatorPath,
    exposes: options.exposes,
    hidesLinks: !settings.boolean('management.endpoints.web.discovery.enabled'),
    app: options.showsInfo ? app : undefined,
    checks: [
      ...services.all(HealthCheck),
      alwaysUp('ping'),
      ...(options.livenessState ? [alwaysUp('livenessState')] : []),
      ...(options.readinessState ? [readinessHealth(info, administration, services.get(Clock))] : [])
    ],
    showsDetails: options.showsDetails,
    healthCode: options.healthCode,
    probes: options.probes,
    sources: [...services.all(MetricsSource), processMeters(info), logMeters(logging), http],
    seriesLimits: {
      seriesMax: settings.number('myelin.metrics.series-max'),
      bytesMax: settings.number('myelin.metrics.size-max')
    },
    nodeName: services.get(MessagingToken).node.name,
    logging,
    configuration: services.get(ConfigurationReport),
    profiles: settings.list('spring.profiles.active')
  }
}

function alwaysUp(name: string): HealthCheck {
  return { name, check: () => ({ status: 'UP' }) }
}

function productName(services: Services, settings: Settings): string {
  return settings.string('info.app.name') ?? services.get(KernelInfo).product
}

function productVersion(services: Services, settings: Settings): string {
  return settings.string('info.app.version') ?? services.get(KernelInfo).protocolVersion
}
