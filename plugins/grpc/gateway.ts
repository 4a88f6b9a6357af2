import {
  type Clock,
  type HealthCheck,
  type Measurement,
  type MetricsSource,
  TIMED_OUT,
  withTimeout
} from '../../src/kernel/index.js'
import type { LocalTransport } from '../../src/local-client/index.js'
import type { CallForwarder } from '../../src/peers/index.js'
import type { ContextGate, GrpcEndpoint, GrpcMethod, GrpcService } from '../../src/wire/grpc/index.js'
import type { AccessGate } from '../../src/wire/index.js'
import { withContextFromMessage } from './context-from-message.js'
import { grpcMeasurements } from './grpc-metrics.js'
import { GrpcServer, type GrpcServerOptions, loadTransport, type TransportName } from './grpc-server.js'
import { HealthService } from './health-service.js'
import { ReflectionService } from './reflection-service.js'

export interface GatewayOptions
  extends Omit<GrpcServerOptions, 'services' | 'gate' | 'access' | 'transport'> {
  readonly transport: TransportName
  readonly clock: Clock
}

/** What other plugins contribute to the gRPC port. */
export interface GatewayDeps {
  readonly services: readonly GrpcService[]
  readonly checks: readonly HealthCheck[]
  readonly gate: ContextGate | undefined
  readonly access?: AccessGate | undefined
  /** Undefined on a node without a cluster, which serves every call itself. */
  readonly forwarding?: CallForwarder | undefined
  readonly local?: LocalTransport | undefined
}

/** Minimum time for clients to receive their last responses, even if the services have used up the drain timeout. */
const CLOSING_MS = 500

/** The gRPC port of a node. It serves the services of all plugins, plus health checking and reflection. */
export class Gateway implements GrpcEndpoint, MetricsSource {
  #server: GrpcServer | undefined
  #services: readonly GrpcService[] = []
  #local: LocalTransport | undefined
  #health: HealthService | undefined
  #forwarding: CallForwarder | undefined

  constructor(private readonly options: GatewayOptions) {}

  get port(): number {
    return this.#server?.port ?? 0
  }

  async start(dependencies: GatewayDeps): Promise<void> {
    const { clock, log } = this.options
    const served = (): readonly string[] => server.methods.services
    const isServed = (service: string): boolean => served().includes(service)
    const health = new HealthService({ isServed, checks: dependencies.checks, clock, log })
    const services = [...dependencies.services, health, new ReflectionService(served)]
    const { access, gate, forwarding, local } = dependencies
    for (const { methods } of services) methods.forEach(requireOperation)
    const routed = forwarding === undefined ? services : services.map(service => forwarding.apply(service))
    const named = routed.map(({ methods }) => ({
      methods: methods.map(method => withContextFromMessage(method, gate))
    }))
    const transport = await loadTransport(this.options.transport)
    const server = new GrpcServer({ ...this.options, transport, services: named, gate, access })
    await server.start()
    this.#server = server
    this.#services = services
    this.#local = local
    this.#health = health
    this.#forwarding = forwarding
    health.setServing(true)
    local?.serve({ dispatch: server.dispatch, messageBytesMax: this.options.messageBytesMax })
    log.info(
      `Axon Server Gateway started on port: ${server.port} - ${this.options.tls === undefined ? 'no SSL' : 'SSL enabled'}`
    )
  }

  async stop(): Promise<void> {
    const { clock, drainMs, log } = this.options
    if (this.#server === undefined) return
    const endMs = clock.monotonicMs() + drainMs
    this.#health?.setServing(false)
    this.#local?.drain()
    // Keep accepting connections during this step. Another node may have just redirected clients here, and they need a new redirect.
    await this.#runShutdownStep(service => service.leave?.(drainMs))
    this.#server.connections.stopAccepting()
    await this.#runShutdownStep(service => service.drain?.())
    this.#forwarding?.drain()
    await this.#server.stop(Math.max(CLOSING_MS, endMs - clock.monotonicMs()))
    this.#local?.close()
    log.info('Axon Server Gateway stopped')
  }

  /** Runs a shutdown step on every service. If a service fails or times out, the remaining services and the node still stop. */
  async #runShutdownStep(step: (service: GrpcService) => void | Promise<void>): Promise<void> {
    const { clock, drainMs, log } = this.options
    const limits = { clock, timeoutMs: drainMs + CLOSING_MS }
    const runOn = async (service: GrpcService) => {
      const method = service.methods[0]?.path
      try {
        if ((await withTimeout(limits, () => step(service))) !== TIMED_OUT) return
        log.warn({ method }, 'service did not finish its work in time; continuing shutdown')
      } catch (error) {
        log.error({ method, error }, 'service failed while finishing its work; continuing shutdown')
      }
    }
    await Promise.all(this.#services.map(runOn))
  }

  *measurements(): Iterable<Measurement> {
    if (this.#server !== undefined) yield* grpcMeasurements(this.#server)
    if (this.#forwarding !== undefined) yield* this.#forwarding.measurements()
  }
}

/** Throws if a method declares no `operation`, so that no method is left without authorization by mistake. */
function requireOperation({ path, operation }: GrpcMethod): void {
  if (operation === undefined)
    throw new Error(
      `The gRPC method ${path} must declare an operation, so that its callers can be authorized`
    )
}
