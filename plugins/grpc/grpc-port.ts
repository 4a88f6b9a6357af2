import type { Socket } from 'node:net'
import { AuditLog } from '../../src/access/index.js'
import {
  type AdmissionControl,
  counter,
  gauge,
  type HealthCheck,
  type Measurement,
  type MetricsSource,
  TIMED_OUT,
  withTimeout
} from '../../src/kernel/index.js'
import type { LocalTransport } from '../../src/local-client/index.js'
import type { CallForwarder } from '../../src/peers/index.js'
import type {
  CallHost,
  ContextGate,
  GrpcEndpoint,
  GrpcMethod,
  GrpcService,
  TransportCall
} from '../../src/wire/grpc/index.js'
import {
  type AccessGate,
  ConnectionShares,
  isAuditedMethod,
  type PortTls,
  TcpListener
} from '../../src/wire/index.js'
import { BuiltInTransport } from './built-in/built-in-transport.js'
import { auditCall } from './call-audit.js'
import { CallAuthorizer } from './call-authorizer.js'
import { CallerRegistry } from './caller-registry.js'
import { ConnectionActivity } from './connection-activity.js'
import { withContextFromMessage } from './context-from-message.js'
import { HealthService } from './health-service.js'
import { MethodTable } from './method-table.js'
import { ReflectionService } from './reflection-service.js'
import type { Transport, TransportOptions } from './transport.js'

export type TransportName = 'own' | 'grpc-js'

export interface GrpcPortOptions
  extends Omit<TransportOptions, 'serve' | 'isUnauthenticated' | 'ownerOf' | 'memory' | 'sessionCheckMs'> {
  readonly transport: TransportName
  readonly port: number
  readonly host?: string | undefined
  /** TLS configuration, or undefined for plaintext. */
  readonly tls?: PortTls | undefined
  readonly admission: AdmissionControl
  readonly connectionsMax: number
  readonly drainMs: number
  readonly sessionCheckMs?: number
}

/** What other plugins contribute to the gRPC port. The port cannot take it in its constructor, because some services need its number. */
export interface Contributions {
  readonly services: readonly GrpcService[]
  readonly checks?: readonly HealthCheck[]
  readonly gate?: ContextGate | undefined
  /** Undefined if access control is disabled. */
  readonly access?: AccessGate | undefined
  /** Undefined on a node without a cluster, which serves every call itself. */
  readonly forwarding?: CallForwarder | undefined
  readonly local?: LocalTransport | undefined
}

/** Default for `TransportOptions.sessionCheckMs`. */
const SESSION_CHECK_MS = 20_000
/** Minimum time for clients to receive their last responses, even if the services have used up the drain timeout. */
const CLOSING_MS = 500

/** The gRPC port of a node. It serves the services of all plugins, plus health checking and reflection, on one of the two transports. */
export class GrpcPort implements GrpcEndpoint, MetricsSource {
  readonly methods = new MethodTable()
  readonly connections: TcpListener
  /** Undefined until the port is opened. */
  transport: Transport | undefined
  readonly #callers: CallerRegistry
  readonly #activity: ConnectionActivity
  #served: Contributions = { services: [] }
  #health: HealthService | undefined

  constructor(private readonly options: GrpcPortOptions) {
    const { admission, port, host, tls, connectionsMax: max } = options
    const slots = admission.slots({ name: 'gRPC connections', max, property: 'myelin.grpc.max-connections' })
    this.#callers = new CallerRegistry(new ConnectionShares(slots, peer => this.connections.trust(peer)))
    this.#activity = new ConnectionActivity(options.clock)
    this.connections = new TcpListener({
      port,
      host,
      tls,
      purpose: 'gRPC',
      property: 'axoniq.axonserver.port',
      connectionsMax: max,
      onConnection: socket => this.#accept(socket)
    })
  }

  get port(): number {
    return this.connections.port
  }

  idleTimesMs(): ReadonlyMap<string, number> {
    return this.#activity.idleTimesMs()
  }

  async open(contributions: Contributions): Promise<void> {
    const { methods, options } = this
    const { clock, log, messageBytesMax } = options
    const { checks = [], gate, access, forwarding, local } = contributions
    const health = new HealthService({
      isServed: name => methods.services.includes(name),
      checks,
      clock,
      log
    })
    const services = [...contributions.services, health, new ReflectionService(() => methods.services)]
    const audit = new AuditLog(log.child({ logger: 'AUDIT.grpc' }), clock, access !== undefined)
    for (const method of services.flatMap(service => service.methods)) {
      requireOperation(method)
      if (method.audit === undefined && isAuditedMethod(method)) audit.reportUndeclared(method.path)
      methods.add(withContextFromMessage(forwarding?.route(method) ?? method, gate))
    }
    const authorizer = new CallAuthorizer(log, this.#callers, gate, access)
    const host: CallHost = {
      log,
      authorize: call => authorizer.authorize(call),
      auditOf: call => auditCall(call, audit, clock),
      explain: (call, error) => authorizer.explain(call, error),
      observerOf: (peer, method) => this.#activity.observerOf(peer, method)
    }
    const dispatch = (path: string, call: TransportCall) => methods.dispatch(path, call, host)
    this.transport = await this.#createTransport({
      sessionCheckMs: SESSION_CHECK_MS,
      ...options,
      memory: options.admission.memory,
      isUnauthenticated: peer => access !== undefined && this.#callers.isUnauthenticated(peer),
      ownerOf: peer => this.#callers.ownerOf(peer),
      serve: dispatch
    })
    await this.connections.listen()
    this.#served = { ...contributions, services }
    this.#health = health
    health.setServing(true)
    local?.serve({ dispatch, messageBytesMax })
    log.info(
      `Axon Server Gateway started on port: ${this.port} - ${options.tls === undefined ? 'no SSL' : 'SSL enabled'}`
    )
  }

  async close(): Promise<void> {
    const { connections, transport } = this
    const { clock, drainMs, log } = this.options
    const { forwarding, local } = this.#served
    if (transport === undefined) return
    const endMs = clock.monotonicMs() + drainMs
    this.#health?.setServing(false)
    local?.drain()
    // Keep accepting connections during this step. Another node may have just redirected clients here, and they need a new redirect.
    await this.#runShutdownStep(service => service.leave?.(drainMs))
    connections.stopAccepting()
    await this.#runShutdownStep(service => service.drain?.())
    forwarding?.drain()
    const closingMs = Math.max(CLOSING_MS, endMs - clock.monotonicMs())
    transport.drain(closingMs)
    await connections.closed(closingMs)
    connections.destroy()
    await connections.closed(closingMs)
    transport.destroy()
    local?.close()
    log.info('Axon Server Gateway stopped')
  }

  *measurements(): Iterable<Measurement> {
    if (this.transport === undefined) return
    yield* this.methods.measurements()
    yield gauge('grpc.server.connections', 'Open connections', this.connections.open)
    const refused = 'Connections rejected because myelin.grpc.max-connections was reached'
    yield counter('grpc.server.connections.refused', refused, this.connections.dropped)
    yield* this.transport.measurements()
  }

  /** Imports grpc-js only if it is used, because loading it takes a tenth of the startup time. */
  async #createTransport(options: TransportOptions): Promise<Transport> {
    if (this.options.transport === 'own') return new BuiltInTransport(options)
    const { GrpcJsTransport } = await import('./grpc-js/grpc-js-transport.js')
    return new GrpcJsTransport(options, this.methods)
  }

  #accept(socket: Socket): void {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`
    if (!this.#callers.add(peer, socket, this.options.tls?.clientOf(socket))) {
      socket.destroy()
      return
    }
    socket.once('close', this.#activity.add(peer, socket.remoteAddress ?? ''))
    this.transport!.accept(socket)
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
    await Promise.all(this.#served.services.map(runOn))
  }
}

/** Throws if a method declares no `operation`, so that no method is left without authorization by mistake. */
function requireOperation({ path, operation }: GrpcMethod): void {
  if (operation === undefined)
    throw new Error(
      `The gRPC method ${path} must declare an operation, so that its callers can be authorized`
    )
}
