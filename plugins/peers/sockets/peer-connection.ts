import { connect, type Socket } from 'node:net'
import { type Clock, lookupHost, reasonOf, type Timer } from '../../../src/kernel/index.js'
import {
  decodeRefusal,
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
  /** Frames may be written while the socket is still connecting. */
  readonly frames: FrameSocket
  readonly #connectTimer: Timer
  readonly #pingTimer: Timer | undefined
  #pongTimer: Timer | undefined
  #loss: DisconnectKind | undefined
  #reason: string | undefined
  #isConnected = false
  #handshake: OutboundHandshake | undefined

  constructor(
    address: TargetAddress,
    private readonly options: ConnectionOptions,
    private readonly events: ConnectionEvents
  ) {
    const { clock, connectTimeoutMs, keepAliveMs, openSocket = plainSocket } = options
    const socket = openSocket(address)
    socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => this.#onConnect())
    this.frames = new FrameSocket(socket, {
      onFrame: frame => this.#onFrame(frame),
      onDrain: () => events.onDrain(),
      onMalformed: error => this.#giveUp('reset', error.message),
      onEnd: error => this.#onEnd(error)
    })
    this.#connectTimer = clock.after(connectTimeoutMs, () => this.#giveUp('unreachable'))
    this.#pingTimer = keepAliveMs > 0 ? clock.every(keepAliveMs, () => this.#ping()) : undefined
  }

  /** Starts the handshake. Must be called before any other frame is written. */
  startHandshake(identity: LocalIdentity, destination: HelloTarget): void {
    this.#handshake = new OutboundHandshake(identity, destination)
    this.frames.write(encodeHello(this.#handshake.hello))
  }

  /** Closes the connection after all written data has been sent, or after `graceMs` at the latest. */
  close(graceMs: number): void {
    this.frames.finish()
    this.options.clock.after(graceMs, () => this.frames.destroy())
  }

  #onConnect(): void {
    this.#isConnected = true
    this.#connectTimer.cancel()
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
      } else if (frame.kind !== FrameKind.gone)
        frame.body.fail('the peer sent a frame before completing the handshake')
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
    this.#pongTimer?.cancel()
    this.#pongTimer = undefined
    const kind = this.#loss ?? classifyLoss(error)
    this.events.onLost(kind, this.#reason ?? error?.reason ?? this.#tlsHint(kind))
  }

  /** Returns a hint if the peer may be using TLS while this node is not. A TLS port closes a plaintext connection without a reply. */
  #tlsHint(kind: DisconnectKind): string | undefined {
    const isSilentEnd = kind === 'reset' && this.#isConnected && this.frames.bytesRead === 0
    if (!isSilentEnd || this.options.openSocket !== undefined) return undefined
    return 'the peer closed the connection without responding. If the peer uses TLS, set axoniq.axonserver.ssl.enabled on this node too'
  }
}

function plainSocket({ host, port }: TargetAddress): Socket {
  return connect({ host, port, lookup: lookupHost, noDelay: true })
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
