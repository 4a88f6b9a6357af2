import type { Clock } from '../../src/kernel/index.js'
import type { CallObserver, GrpcMethod } from '../../src/wire/grpc/index.js'

const PLATFORM_STREAM = '/io.axoniq.axonserver.grpc.control.PlatformService/OpenStream'
/** The streams of handlers and of events. Clients reopen them by themselves, so they are work only while messages flow. */
const REOPENED_PATH =
  /\.(CommandService|QueryService|EventStore|DcbEventStore|PersistentStreamService)\/(OpenStream|ListEvents|Stream)$/

/** The open connections from one address. */
interface Host {
  readonly connections: Set<Connection>
  /** When the host's closed connections without a platform stream were last active. */
  activeAtMs: number
}

/** Records how long each client connection has been idle, so that balancing can leave busy clients alone. */
export class ConnectionActivity {
  readonly #byPeer = new Map<string, Connection>()
  readonly #hosts = new Map<string, Host>()

  constructor(private readonly clock: Clock) {}

  /** Tracks the connection `peer` from `address`. Returns the function to call when it has closed. */
  add(peer: string, address: string): () => void {
    const connection = new Connection(peer, this.clock)
    const host = this.#hosts.getOrInsertComputed(address, () => ({
      connections: new Set<Connection>(),
      activeAtMs: Number.NEGATIVE_INFINITY
    }))
    host.connections.add(connection)
    this.#byPeer.set(peer, connection)
    return () => {
      this.#byPeer.delete(peer)
      host.connections.delete(connection)
      if (!connection.hasPlatformStream) host.activeAtMs = Math.max(host.activeAtMs, connection.activeAtMs)
      if (host.connections.size === 0) this.#hosts.delete(address)
    }
  }

  /** Returns the observer for a new call, or undefined if the call is not an application's work, such as heartbeats and health checks. */
  observerOf(peer: string, { path, operation }: GrpcMethod): CallObserver | undefined {
    const connection = this.#byPeer.get(peer)
    if (operation !== 'OPEN' && operation !== 'AUTHENTICATED') return connection
    if (connection !== undefined && path === PLATFORM_STREAM) connection.hasPlatformStream = true
    return undefined
  }

  /**
   * Implements `GrpcEndpoint.idleTimesMs`. A gRPC proxy may spread the calls of one client over several connections, so a connection without
   * a platform stream counts for all clients from its address.
   */
  idleTimesMs(): Map<string, number> {
    const times = new Map<string, number>()
    for (const host of this.#hosts.values()) {
      let sharedAtMs = host.activeAtMs
      for (const { hasPlatformStream, activeAtMs } of host.connections)
        if (!hasPlatformStream) sharedAtMs = Math.max(sharedAtMs, activeAtMs)
      for (const { peer, activeAtMs } of host.connections)
        times.set(peer, this.clock.monotonicMs() - Math.max(sharedAtMs, activeAtMs))
    }
    return times
  }
}

class Connection implements CallObserver {
  hasPlatformStream = false
  #callsInFlight = 0
  #lastMessageAtMs = Number.NEGATIVE_INFINITY

  constructor(
    readonly peer: string,
    private readonly clock: Clock
  ) {}

  get activeAtMs(): number {
    return this.#callsInFlight > 0 ? this.clock.monotonicMs() : this.#lastMessageAtMs
  }

  opened(method: GrpcMethod): void {
    if (!isReopened(method)) this.#callsInFlight++
  }

  progressed(): void {
    this.#lastMessageAtMs = this.clock.monotonicMs()
  }

  closed(method: GrpcMethod): void {
    if (!isReopened(method)) this.#callsInFlight--
    this.progressed()
  }
}

function isReopened(method: GrpcMethod): boolean {
  return method.kind !== 'unary' && method.isEndless === true && REOPENED_PATH.test(method.path)
}
