import type { ChannelCall } from '../../channel.js'
import type { Endpoint, Headers, Transport, TransportListener, TransportOptions } from '../transport.js'
import { Connection } from './connection.js'

/** gRPC on our own HTTP/2, which takes a fraction of the CPU time of grpc-js or `node:http2` (ADR 9). */
export class OwnTransport implements Transport {
  /** Includes those that only finish their calls. */
  readonly #connections = new Set<Connection>()
  #current: Connection | undefined

  constructor(
    private readonly endpoint: Endpoint,
    private readonly options: TransportOptions
  ) {}

  start(path: string, headers: Headers, listener: TransportListener): ChannelCall {
    // A reverse proxy sends GOAWAY after a number of calls, and expects a new connection.
    if (!this.#current?.acceptsCalls) this.#current = this.#connect()
    return this.#current.start(path, headers, listener)
  }

  close(): void {
    for (const connection of this.#connections) connection.close('the client has closed it')
  }

  #connect(): Connection {
    const connection = new Connection(this.endpoint, this.options, () => this.#connections.delete(connection))
    this.#connections.add(connection)
    return connection
  }
}
