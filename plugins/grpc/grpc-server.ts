import type { Socket } from 'node:net'
import { AdmissionControl, type Clock, systemClock } from '../../src/kernel/index.js'
import type { ContextGate, GrpcService } from '../../src/wire/grpc/index.js'
import type { TransportCall } from '../../src/wire/http2/index.js'
import { type AccessGate, ConnectionShares, type PortTls, TcpListener } from '../../src/wire/index.js'
import { BuiltInTransport } from './built-in/built-in-transport.js'
import { CallerRegistry } from './caller-registry.js'
import { MethodTable } from './method-table.js'
import type { ServerCallOptions } from './server-call-base.js'
import { StreamingServerCall } from './streaming-server-call.js'
import type { Transport, TransportOptions } from './transport.js'
import { UnaryServerCall } from './unary-server-call.js'

export type TransportName = 'own' | 'grpc-js'
export type TransportClass = new (options: TransportOptions, methods: MethodTable) => Transport

/** Imports grpc-js only if it is used, because loading it takes a tenth of the startup time. */
export async function loadTransport(name: TransportName): Promise<TransportClass> {
  return name === 'own' ? BuiltInTransport : (await import('./grpc-js/grpc-js-transport.js')).GrpcJsTransport
}

export interface GrpcServerOptions
  extends Pick<
    TransportOptions,
    'log' | 'keepAliveMs' | 'keepAliveTimeoutMs' | 'messageBytesMax' | 'streamBufferBytes'
  > {
  readonly transport: TransportClass
  readonly port: number
  readonly host?: string | undefined
  /** TLS configuration, or undefined for plaintext. */
  readonly tls?: PortTls | undefined
  readonly services: readonly GrpcService[]
  readonly gate?: ContextGate | undefined
  readonly clock?: Clock
  readonly access?: AccessGate | undefined
  readonly admission?: AdmissionControl
  readonly connectionsMax: number
  readonly drainMs: number
  readonly sessionCheckMs?: number
}

/** Default for `TransportOptions.sessionCheckMs`. */
const SESSION_CHECK_MS = 20_000

/** Serves methods over gRPC, using one of the two transports. */
export class GrpcServer {
  readonly methods: MethodTable
  readonly connections: TcpListener
  readonly transport: Transport
  /** Hands a call to its method. Returns false for an unknown path. */
  readonly dispatch: (path: string, call: TransportCall) => boolean
  readonly #callers: CallerRegistry

  constructor(private readonly options: GrpcServerOptions) {
    this.methods = new MethodTable(options.services)
    const { admission = new AdmissionControl(), access, connectionsMax: max } = options
    const slots = admission.slots({ name: 'gRPC connections', max, property: 'myelin.grpc.max-connections' })
    this.#callers = new CallerRegistry(new ConnectionShares(slots, peer => this.connections.trust(peer)))
    this.dispatch = createCallDispatcher(this.methods, { ...options, callers: this.#callers })
    const transportOptions = {
      ...options,
      clock: options.clock ?? systemClock,
      memory: admission.memory,
      isUnauthenticated: (peer: string) => access !== undefined && this.#callers.isUnauthenticated(peer),
      ownerOf: (peer: string) => this.#callers.ownerOf(peer),
      sessionCheckMs: options.sessionCheckMs ?? SESSION_CHECK_MS,
      serve: this.dispatch
    }
    this.transport = new options.transport(transportOptions, this.methods)
    this.connections = new TcpListener({
      port: options.port,
      purpose: 'gRPC',
      property: 'axoniq.axonserver.port',
      host: options.host,
      connectionsMax: options.connectionsMax,
      tls: options.tls,
      onConnection: socket => this.#accept(socket)
    })
  }

  /** The bound port, or 0 until the server has started. */
  get port(): number {
    return this.connections.port
  }

  start(): Promise<void> {
    return this.connections.listen()
  }

  #accept(socket: Socket): void {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`
    if (this.#callers.add(peer, socket, this.options.tls?.clientOf(socket))) this.transport.accept(socket)
    else socket.destroy()
  }

  /** Waits up to `drainMs` for in-flight calls, then closes the remaining connections. */
  async stop(drainMs = this.options.drainMs): Promise<void> {
    this.connections.stopAccepting()
    this.transport.drain(drainMs)
    await this.connections.closed(drainMs)
    this.connections.destroy()
    await this.connections.closed(drainMs)
    this.transport.destroy()
  }
}

function createCallDispatcher(methods: MethodTable, options: ServerCallOptions) {
  return (path: string, call: TransportCall): boolean => {
    const served = methods.paths.get(path)
    if (served === undefined) return false
    const { method, counters, requestBytesMax } = served
    if (requestBytesMax !== undefined) call.limitMessages(requestBytesMax)
    const exchange =
      method.kind === 'unary'
        ? new UnaryServerCall(call, method, counters, options)
        : new StreamingServerCall(call, method, counters, options)
    exchange.open()
    return true
  }
}
