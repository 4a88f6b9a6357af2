import type { Socket } from 'node:net'
import { hostname } from 'node:os'
import { LoginProvider } from '../../src/access/index.js'
import { inject, injectable } from '../../src/kernel/di/decorators.js'
import {
  Admission,
  type AdmissionControl,
  all,
  Clock,
  DashboardAddress,
  KernelInfo,
  Logger,
  optional,
  Settings,
  systemClock
} from '../../src/kernel/index.js'
import { type Messaging, MessagingToken } from '../../src/messaging/index.js'
import {
  AccessGate,
  activeAccessGate,
  BrowserPages,
  formerRoutes,
  HttpEndpoint,
  type HttpRoute,
  HttpRoutes,
  resolvePortTls,
  Tls
} from '../../src/wire/index.js'
import { createAuthGuard } from './access/guard.js'
import { currentUserRoute, loginRoutes, plainLoginPage } from './access/login-routes.js'
import { ProviderLogins } from './access/provider-logins.js'
import { Sessions } from './access/sessions.js'
import { Actuator } from './actuator/actuator.js'
import { logSecuritySettings } from './audit.js'
import { HttpListener } from './http-listener.js'
import { LoopDelay } from './meters/process-meters.js'
import { RequestMeters } from './meters/request-meters.js'
import { openApiRoutes, swaggerRoutes } from './openapi/routes.js'
import { NO_DASHBOARD_MESSAGE, rootRoutes, thirdPartyRoute, versionRoute } from './page-route.js'
import { restOptions } from './rest-options.js'

/** The HTTP listeners of a node: the main one, and another if the actuator has its own port. */
@injectable()
export class HttpPort {
  readonly #listeners: HttpListener[] = []
  #loopDelay: LoopDelay | undefined

  constructor(
    @inject(all(HttpRoutes)) private readonly contributions: readonly HttpRoutes[],
    @inject(Actuator) private readonly actuator: Actuator,
    @inject(optional(BrowserPages)) private readonly pages: BrowserPages | undefined,
    @inject(optional(AccessGate)) private readonly access: AccessGate | undefined,
    @inject(all(LoginProvider)) private readonly loginProviders: readonly LoginProvider[],
    @inject(optional(Tls)) private readonly tls: Tls | undefined,
    @inject(HttpEndpoint) private readonly endpoint: HttpEndpoint,
    @inject(DashboardAddress) private readonly dashboard: DashboardAddress,
    @inject(MessagingToken) private readonly messaging: Pick<Messaging, 'node'>,
    @inject(Admission) private readonly admission: AdmissionControl,
    @inject(KernelInfo) private readonly info: KernelInfo,
    @inject(Settings) private readonly settings: Settings,
    @inject(Clock) private readonly clock: Clock,
    @inject(Logger) private readonly log: Logger
  ) {}

  async open(): Promise<void> {
    const { settings, clock, log, pages } = this
    const options = restOptions(settings)
    const { hosts, port, contextPath, trustProxy, connectionsMax, actuatorPort } = options
    const audit = log.child({ logger: 'AUDIT.rest' })
    logSecuritySettings(settings, audit)
    const gate = activeAccessGate(this.access, settings)
    const tls = resolvePortTls(this.tls, settings, 'http')
    const requests = new RequestMeters(clock)
    const isCookieSecure = settings.boolean('server.servlet.session.cookie.secure')
    const sessions = new Sessions(clock, options.sessionTimeoutMs, isCookieSecure)
    const logins =
      gate && new ProviderLogins(this.loginProviders, { gate, sessions, contextPath, clock, audit })
    const loopDelay = new LoopDelay(systemClock)
    this.#loopDelay = loopDelay
    const actuator = this.actuator.routes(options, {
      measurements: () =>
        [requests, sessions, logins, loopDelay, ...this.#listeners].flatMap(source => [
          ...(source?.measurements() ?? [])
        ])
    })
    const clientOf = (socket: Socket) => tls?.clientOf(socket)
    const { hostName, internalHostName } = this.messaging.node
    const common = {
      allowedHosts: [hostName, internalHostName, hostname(), ...settings.list('myelin.http.allowed-hosts')],
      guard: gate && createAuthGuard({ gate, sessions, clientOf }),
      product: this.actuator.app.name,
      version: this.actuator.app.version,
      trustProxy,
      connectionsMax,
      admission: this.admission,
      requests,
      audit,
      log: log.child({ logger: 'io.axoniq.axonserver.rest' })
    }
    const main = new HttpListener({ ...common, tls, hosts, port, portProperty: 'server.port', contextPath })
    this.#listeners.push(main)
    const { product } = this.info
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
      ...(gate === undefined ? [] : loginRoutes(pages ?? plainLoginPage(product), gate, sessions, logins)),
      ...this.contributions.flatMap(contribution => contribution.routes)
    ]
    await main.listen([...routes, ...formerRoutes(routes)])
    this.endpoint.port = main.port
    if (pages !== undefined) this.dashboard.url = main.url(hostName)
    if (actuatorPort === undefined) return
    const own = new HttpListener({
      ...common,
      tls: resolvePortTls(this.tls, settings, 'actuator'),
      hosts: options.actuatorHosts,
      port: actuatorPort,
      portProperty: 'management.server.port',
      contextPath: ''
    })
    this.#listeners.push(own)
    await own.listen(actuator).catch(async error => {
      await main.close()
      throw error
    })
    this.endpoint.actuatorPort = own.port
  }

  async close(): Promise<void> {
    this.#loopDelay?.close()
    await Promise.all(this.#listeners.map(listener => listener.close()))
  }
}
