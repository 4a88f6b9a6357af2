import { type ClientHttp2Session, connect } from 'node:http2'
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { checkServerIdentity, connect as connectTls } from 'node:tls'
import type { ChannelCall } from '../channel.js'
import { Http2Call } from './http2-call.js'
import {
  type Endpoint,
  type Headers,
  type Transport,
  type TransportListener,
  type TransportOptions,
  WINDOW_BYTES
} from './transport.js'

/** Stream ids are odd, have 31 bits, and are not used again (RFC 9113 §5.1.1). */
const STREAMS_MAX = 2 ** 30 - 1
const CONNECTION_WINDOW_BYTES = 16 * WINDOW_BYTES

/** gRPC on `node:http2`, which takes less than half the CPU time of grpc-js. */
export class Http2Transport implements Transport {
  /** Includes those that only finish their calls. */
  readonly #sessions = new Set<ClientHttp2Session>()
  #current: ClientHttp2Session | undefined
  #streams = 0

  constructor(
    private readonly endpoint: Endpoint,
    private readonly options: TransportOptions,
    private readonly streamsMax = STREAMS_MAX
  ) {}

  start(path: string, headers: Headers, listener: TransportListener): ChannelCall {
    return new Http2Call(this.#nextSession, path, headers, listener)
  }

  close(): void {
    for (const session of this.#sessions) session.destroy()
  }

  /** Returns the session for one more stream. A reverse proxy sends GOAWAY after a number of calls, and expects a new connection. */
  readonly #nextSession = (): ClientHttp2Session => {
    if (this.#streams === this.streamsMax) this.#current?.close()
    if (this.#current === undefined || this.#current.closed || this.#current.destroyed) {
      this.#current = this.#connect()
      this.#streams = 0
    }
    this.#streams++
    return this.#current
  }

  #connect(): ClientHttp2Session {
    const { tls } = this.options
    const session = connect(`${tls ? 'https' : 'http'}://${this.endpoint.address}`, {
      createConnection: () => openSocket(this.endpoint, this.options),
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
      // In megabytes. Beyond it, Node.js fails calls. The client has limits of its own, and applies backpressure instead.
      maxSessionMemory: 2 ** 31
    })
    this.#sessions.add(session)
    session.on('connect', () => session.destroyed || session.setLocalWindowSize(CONNECTION_WINDOW_BYTES))
    session.on('close', () => this.#sessions.delete(session))
    // Each of its streams reports the error.
    session.on('error', () => {})
    return session
  }
}

function openSocket({ address, ip }: Endpoint, { tls }: TransportOptions): Socket {
  const colon = address.lastIndexOf(':')
  const name = withoutBrackets(address.slice(0, colon))
  const target = { host: withoutBrackets(ip ?? name), port: Number(address.slice(colon + 1)) }
  if (tls === undefined) return connectTcp(target)
  const expected = tls.servername || name
  return connectTls({
    ...target,
    ...tls,
    // RFC 6066 §3 forbids an IP address as the server name.
    servername: isIP(expected) ? '' : expected,
    checkServerIdentity: (_host, certificate) => checkServerIdentity(expected, certificate),
    ALPNProtocols: ['h2']
  })
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, '')
}
