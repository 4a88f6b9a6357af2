import { inject, injectable } from '../../src/kernel/di/decorators.js'
import {
  Admission,
  type AdmissionControl,
  all,
  Clock,
  HealthCheck,
  Logger,
  optional,
  Settings
} from '../../src/kernel/index.js'
import { type LocalTransport, LocalTransportToken } from '../../src/local-client/index.js'
import { CallForwarder, ClientMethods, NodeCalls } from '../../src/peers/index.js'
import { ContextGate, GrpcService, RouteResolver, waitForLeaderMs } from '../../src/wire/grpc/index.js'
import {
  AccessGate,
  activeAccessGate,
  fileDescriptorLimit,
  maxConnectionsForPort
} from '../../src/wire/index.js'
import { Gateway } from './gateway.js'

/** If `myelin.grpc.max-connections` is unset, a warning is logged when the file descriptor limit allows fewer clients than this. */
const CONNECTIONS_EXPECTED = 1000

/**
 * Opens the gateway with the services of all plugins, and offers those services to peers. The gateway cannot take them in its own
 * constructor, because some of them need its port.
 */
@injectable()
export class GrpcPort {
  constructor(
    @inject(Gateway) private readonly gateway: Gateway,
    @inject(all(GrpcService)) private readonly services: readonly GrpcService[],
    @inject(all(HealthCheck)) private readonly checks: readonly HealthCheck[],
    @inject(optional(AccessGate)) private readonly access: AccessGate | undefined,
    @inject(optional(ContextGate)) private readonly gate: ContextGate | undefined,
    @inject(optional(RouteResolver)) private readonly routes: RouteResolver | undefined,
    @inject(optional(NodeCalls)) private readonly calls: NodeCalls | undefined,
    @inject(optional(ClientMethods)) private readonly forwarded: ClientMethods | undefined,
    @inject(optional(LocalTransportToken)) private readonly local: LocalTransport | undefined,
    @inject(Admission) private readonly admission: AdmissionControl,
    @inject(Settings) private readonly settings: Settings,
    @inject(Clock) private readonly clock: Clock,
    @inject(Logger) private readonly log: Logger
  ) {}

  async open(): Promise<void> {
    const { services, checks, gate, access, settings } = this
    warnAboutDescriptorLimit(settings, this.log)
    const forwarding = this.#createForwarder()
    await this.gateway.start({
      services,
      checks,
      gate,
      access: activeAccessGate(access, settings),
      forwarding,
      local: this.local
    })
    // Peers forward appends here until this node has transferred leadership of all its groups. The client port may be closed by then.
    this.forwarded?.serve(
      services.flatMap(({ methods }) => methods),
      gate,
      access,
      this.admission.memory
    )
  }

  close(): Promise<void> {
    return this.gateway.stop()
  }

  /** Returns undefined on a node without a cluster. */
  #createForwarder(): CallForwarder | undefined {
    const { routes, calls, clock, admission, settings } = this
    if (routes === undefined || calls === undefined) return undefined
    return new CallForwarder({ routes, calls, clock, admission, waitForLeaderMs: waitForLeaderMs(settings) })
  }
}

function warnAboutDescriptorLimit(settings: Settings, log: Logger): void {
  const property = 'myelin.grpc.max-connections'
  const connections = maxConnectionsForPort('grpc')
  if (connections >= (settings.isSet(property) ? settings.number(property) : CONNECTIONS_EXPECTED)) return
  log.warn(
    { connections, openFilesMax: fileDescriptorLimit() },
    `the open file limit allows fewer client connections than ${property}; raise the limit with ulimit -n or systemd's LimitNOFILE`
  )
}
