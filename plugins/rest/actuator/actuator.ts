import { Administration } from '../../../src/cluster/index.js'
import { inject, injectable } from '../../../src/kernel/di/decorators.js'
import {
  all,
  Clock,
  ConfigurationReport,
  HealthCheck,
  KernelInfo,
  LoggerControl,
  MetricsSource,
  Settings
} from '../../../src/kernel/index.js'
import { type Messaging, MessagingToken } from '../../../src/messaging/index.js'
import type { HttpRoute } from '../../../src/wire/index.js'
import { logMeters } from '../meters/log-meters.js'
import { processMeters } from '../meters/process-meters.js'
import { readinessHealth } from '../readiness.js'
import type { RestOptions } from '../rest-options.js'
import { actuatorRoutes } from './actuator-routes.js'

/** Collects the health checks and metrics of all plugins for the routes under `/actuator`. */
@injectable()
export class Actuator {
  constructor(
    @inject(all(HealthCheck)) private readonly checks: readonly HealthCheck[],
    @inject(all(MetricsSource)) private readonly sources: readonly MetricsSource[],
    @inject(Administration) private readonly administration: Administration,
    @inject(MessagingToken) private readonly messaging: Pick<Messaging, 'node'>,
    @inject(LoggerControl) private readonly logging: LoggerControl,
    @inject(ConfigurationReport) private readonly configuration: ConfigurationReport,
    @inject(KernelInfo) private readonly info: KernelInfo,
    @inject(Settings) private readonly settings: Settings,
    @inject(Clock) private readonly clock: Clock
  ) {}

  /** How the server describes itself over HTTP. */
  get app() {
    const { settings, info } = this
    return {
      name: settings.string('info.app.name') ?? info.product,
      description: settings.string('info.app.description') ?? info.product,
      version: settings.string('info.app.version') ?? info.protocolVersion
    }
  }

  /** Creates the routes. `http` supplies the metrics of the HTTP listeners themselves. */
  routes(options: RestOptions, http: MetricsSource): readonly HttpRoute[] {
    const { settings, info, logging } = this
    return actuatorRoutes({
      basePath: options.actuatorPath,
      exposes: options.exposes,
      hidesLinks: !settings.boolean('management.endpoints.web.discovery.enabled'),
      app: options.showsInfo ? this.app : undefined,
      checks: [
        ...this.checks,
        alwaysUp('ping'),
        ...(options.livenessState ? [alwaysUp('livenessState')] : []),
        ...(options.readinessState
          ? [
              readinessHealth(info, this.administration, this.clock, {
                timeoutMs: settings.number('myelin.readiness.timeout'),
                requiresCluster: settings.boolean('myelin.readiness.require-cluster')
              })
            ]
          : [])
      ],
      showsDetails: options.showsDetails,
      healthCode: options.healthCode,
      probes: options.probes,
      sources: [...this.sources, processMeters(info), logMeters(logging), http],
      seriesLimits: {
        seriesMax: settings.number('myelin.metrics.series-max'),
        bytesMax: settings.number('myelin.metrics.size-max')
      },
      nodeName: this.messaging.node.name,
      logging,
      configuration: this.configuration,
      profiles: settings.list('spring.profiles.active')
    })
  }
}

function alwaysUp(name: string): HealthCheck {
  return { name, check: () => ({ status: 'UP' }) }
}
