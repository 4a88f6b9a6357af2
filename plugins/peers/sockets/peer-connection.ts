import { connect, isIP, type Socket } from 'node:net'
import { type Clock, formatAddress, lookupHost, reasonOf, type Timer } from '../../../src/kernel/index.js'
import {
  decodeMemberNotFound,
  decodeRefusal,
  decodeWelcome,
  encodeHello,
  encodePing,
  FrameKind,
  MalformedFrameError,
  type ParsedFrame,
  type PeerAddress
} from '../../../src/peers/index.js'
import { FrameSocket, type SocketError } from './frame-socket.js'
import { type HelloTarget, type LocalIdentity, OutboundHandshake } from './handshake.js'

export interface TargetAddress extends PeerAddress {
  /** If set, only this incarnation of the node is accepted. */
  readonly incarnation?: number
  /** The IP address to dial instead of resolving `host`. The certificate must still be valid for `host`. */
  readonly ip?: string
}

/**
 * How a connection failed:
 * - `refused`: the port is closed, so the peer's process has exited.
 * - `reset`: the peer or the network closed the connection.
 * - `silent`: the peer did not respond in time.
 * - `unreachable`: no connection could be established.
 */
export type DisconnectKind = 'refused' | 'reset' | 'silent' | 'unreachable'

export interface ConnectionOptions {
  readonly clock: Clock
  readonly connectTimeoutMs: number
  /** Interval between keepalive pings. 0 disables keepalive. */
  readonly keepAliveMs: number
  readonly keepAliveTimeoutMs: number
  /** Opens a TLS socket. Defaults to plaintext TCP. */
  readonly openSocket?: ((address: TargetAddress) => Socket) | undefined
  readonly observer?: ConnectionObserver
}

/** Follows all outbound connections, whatever their lane. It is called before the connection's own `ConnectionEvents`. */
export interface ConnectionObserver {
  dialling(connection: PeerConnection): void
  opened(connection: PeerConnection): void
  closed(connection: PeerConnection, kind: DisconnectKind): void
}

export interface ConnectionEvents {
  onFrame(frame: ParsedFrame): void
  /** Called when the connection is writable again after `write` returned false. */
  onDrain(): void
  /** Called once when the connection has closed, regardless of which side closed it, with an explanation if one is available. */
  onLost(kind: DisconnectKind, reason: string | undefined): void
}

/** An outbound connection to a peer. It performs the handshake, sends keepalive pings, and classifies failures. */
export class PeerConnection {
  readonly frames: FrameSocket
  /** Name of the node being called, or empty for whichever node listens at the address. */
  target = ''
  /** The incarnation of the peer, once it has completed the handshake. */
  incarnation: number | undefined
  /** The node that responded, if it is not the one that was called. */
  foundInstead: string | undefined
  /** The IP address at which the connection was accepted. */
  remoteIp: string | undefined
  readonly #connectTimer: Timer
  readonly #pingTimer: Timer | undefined
  #pongTimer: Timer | undefined
  #doubtTimer: Timer | undefined
  readonly #resolvedIps: string[] = []
  #identity: LocalIdentity | undefined
  #loss: DisconnectKind | undefined
  #reason: string | undefined
  #isConnected = false
  #handshake: OutboundHandshake | undefined

  constructor(
    readonly address: TargetAddress,
    private readonly options: ConnectionOptions,
    private readonly events: ConnectionEvents
  ) {
    const { clock, connectTimeoutMs, keepAliveMs, openSocket = plainSocket } = options
    const socket = openSocket(address)
    socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => this.#onConnect())
    socket.once('connect', () => {
      this.remoteIp = this.frames.remote?.ip
    })
    socket.on('lookup', (error, ip) => {
      if (!error) this.#resolvedIps.push(ip)
    })
    this.frames = new FrameSocket(socket, {
      onFrame: frame => this.#onFrame(frame),
      onDrain: () => events.onDrain(),
      onMalformed: error => this.#giveUp('reset', error.message),
      onEnd: error => this.#onEnd(error)
    })
    this.#connectTimer = clock.after(connectTimeoutMs, () => this.#giveUp('unreachable'))
    this.#pingTimer = keepAliveMs > 0 ? clock.every(keepAliveMs, () => this.#ping()) : undefined
  }

  /** The address that was dialled, followed by the IP addresses that its host name stood for. */
  get dialled(): string {
    const { host, port, ip } = this.address
    const address = formatAddress(ip ?? host, port)
    if (isIP(ip ?? host) !== 0) return address
    return `${address} (${this.remoteIp ?? (this.#resolvedIps.toSorted().join(', ') || 'name not resolved')})`
  }

  /** Starts the handshake as soon as the socket is connected. No other frame may be written until the peer's welcome has arrived. */
  startHandshake(identity: LocalIdentity, destination: HelloTarget): void {
    this.#handshake = new OutboundHandshake(identity, destination)
    this.#identity = identity
    this.target = destination.target
    this.options.observer?.dialling(this)
  }

  /**
   * If `isSuspect` holds, gives up after `timeoutMs`, unless it has ceased to hold or the peer has responded: to a ping if the connection is
   * open, and otherwise by completing the handshake.
   */
  doubt(timeoutMs: number, isSuspect: () => boolean): void {
    this.#doubtTimer?.cancel()
    if (!isSuspect()) return
    const isOpen = this.incarnation !== undefined
    const before = this.frames.bytesRead
    if (isOpen) this.frames.write(encodePing())
    this.#doubtTimer = this.options.clock.after(timeoutMs, () => {
      // This process may have been paused. Data that arrived in the meantime is read before `setImmediate` runs.
      setImmediate(() => {
        const hasResponded = isOpen ? this.frames.bytesRead > before : this.incarnation !== undefined
        if (!hasResponded && isSuspect()) this.#giveUp(this.#isConnected ? 'silent' : 'unreachable')
      })
    })
  }

  /** Closes the connection after all written data has been sent, or after `graceMs` at the latest. */
  close(graceMs: number): void {
    this.frames.finish()
    this.options.clock.after(graceMs, () => this.frames.destroy())
  }

  #onConnect(): void {
    this.#isConnected = true
    this.#connectTimer.cancel()
    if (this.#handshake === undefined) return
    const { local } = this.frames
    const source = local !== undefined && this.#identity?.listensAt?.(local.ip) ? local.text : undefined
    this.frames.write(encodeHello({ ...this.#handshake.hello, source }))
  }

  #onFrame(frame: ParsedFrame): void {
    if (frame.kind === FrameKind.pong) {
      this.#pongTimer?.cancel()
      this.#pongTimer = undefined
    } else if (frame.kind === FrameKind.refusal) this.#giveUp('reset', decodeRefusal(frame.body))
    else if (this.#advanceHandshake(frame)) this.events.onFrame(frame)
  }

  /** Advances the handshake. Returns false if the frame must not be passed on: it was a challenge, or authentication failed. */
  #advanceHandshake(frame: ParsedFrame): boolean {
    if (this.#handshake === undefined) return true
    try {
      if (frame.kind === FrameKind.challenge) {
        this.frames.write(this.#handshake.respond(frame.body, this.frames.binding))
        return false
      }
      if (frame.kind === FrameKind.welcome) {
        this.#handshake.check(frame.body.clone())
        this.#handshake = undefined
        this.incarnation = decodeWelcome(frame.body.clone()).incarnation
        this.options.observer?.opened(this)
      } else if (frame.kind === FrameKind.gone)
        this.foundInstead = decodeMemberNotFound(frame.body.clone()).node
      else frame.body.fail('the peer sent a frame before completing the handshake')
      return true
    } catch (error) {
      if (error instanceof MalformedFrameError) throw error
      // Send the reason to the peer as well, so that it appears in both logs.
      this.#loss = 'reset'
      this.#reason = reasonOf(error)
      this.frames.refuse(error)
      return false
    }
  }

  /** Sends a ping even if the previous one is unanswered, because the peer closes connections that go silent. */
  #ping(): void {
    if (!this.#isConnected) return
    if (this.#pongTimer === undefined) this.#awaitPong()
    this.frames.write(encodePing())
  }

  #awaitPong(): void {
    const before = this.frames.bytesRead
    this.#pongTimer = this.options.clock.after(this.options.keepAliveTimeoutMs, () => {
      // This process may have been paused. Data that arrived in the meantime is read before `setImmediate` runs.
      setImmediate(() => {
        if (this.#pongTimer === undefined) return
        // Data is still arriving, so the peer is alive. Its pong may be queued behind that data.
        if (this.frames.bytesRead > before) this.#awaitPong()
        else this.#giveUp('silent')
      })
    })
  }

  #giveUp(kind: DisconnectKind, reason?: string): void {
    this.#loss ??= kind
    this.#reason ??= reason
    this.frames.destroy()
  }

  #onEnd(error: SocketError | undefined): void {
    this.#connectTimer.cancel()
    this.#pingTimer?.cancel()
    this.#doubtTimer?.cancel()
    this.#pongTimer?.cancel()
    this.#pongTimer = undefined
    const kind = this.#loss ?? classifyLoss(error)
    this.options.observer?.closed(this, kind)
    this.events.onLost(kind, this.#reason ?? error?.reason ?? this.#tlsHint(kind))
  }

  /** Returns a hint if the peer may be using TLS while this node is not. A TLS port closes a plaintext connection without a reply. */
  #tlsHint(kind: DisconnectKind): string | undefined {
    const isSilentEnd = kind === 'reset' && this.#isConnected && this.frames.bytesRead === 0
    if (!isSilentEnd || this.options.openSocket !== undefined) return undefined
    return 'the peer closed the connection without responding. If the peer uses TLS, set axoniq.axonserver.ssl.enabled on this node too'
  }
}

function plainSocket({ host, port, ip }: TargetAddress): Socket {
  return connect({ host: ip ?? host, port, lookup: lookupHost, noDelay: true })
}

function classifyLoss(error: NodeJS.ErrnoException | undefined): DisconnectKind {
  switch (error?.code) {
    case 'ECONNREFUSED':
      return 'refused'
    case 'ETIMEDOUT':
      return 'silent'
    case 'EHOSTUNREACH':
    case 'ENETUNREACH':
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return 'unreachable'
    default:
      return 'reset'
  }
}
