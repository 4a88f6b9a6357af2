import { connect, type Socket } from 'node:net'
import { type Clock, lookupHost, reasonOf, type Timer } from '../../../src/kernel/index.js'
import {
  decodeRefusal,
  encodePing,
  FrameKind,
  type Hello,
  MalformedFrameError,
  type OpenedFrame,
  type PeerAddress
} from '../../../src/peers/index.js'
import { CallerGreeting } from './caller-greeting.js'
import { FrameSocket, type SocketError } from './frame-socket.js'

export interface TargetAddress extends PeerAddress {
  /** Connects only to this incarnation of the node; to any, unless given. */
  readonly incarnation?: number
}

/**
 * refused: the port is closed, so the process has ended; reset: the other side or the network has closed the connection;
 * silent: no answer in time; unreachable: no connection could be made.
 */
export type LossKind = 'refused' | 'reset' | 'silent' | 'unreachable'

export interface ConnectionOptions {
  readonly clock: Clock
  readonly connectTimeoutMs: number
  /** 0: never ping. */
  readonly keepAliveMs: number
  readonly keepAliveTimeoutMs: number
  /** Opens a socket with TLS. Unless given, connections have no TLS. */
  readonly openSocket?: ((address: TargetAddress) => Socket) | undefined
}

export interface ConnectionEvents {
  onFrame(frame: OpenedFrame): void
  /** Writing may go on, after `write` returned false. */
  onDrain(): void
  /** Called once, whichever side has ended the connection. `reason`: text that explains it, if there is one. */
  onLost(kind: LossKind, reason: string | undefined): void
}

/** One connection that this node has opened to another. It detects when the other node is gone, and reports how. */
export class PeerConnection {
  readonly #frames: FrameSocket
  readonly #connecting: Timer
  readonly #pinging: Timer | undefined
  #answering: Timer | undefined
  #loss: LossKind | undefined
  #reason: string | undefined
  #isConnected = false
  #greeting: CallerGreeting | undefined

  constructor(
    address: TargetAddress,
    private readonly options: ConnectionOptions,
    private readonly events: ConnectionEvents
  ) {
    const { clock, connectTimeoutMs, keepAliveMs, openSocket = plainSocket } = options
    const socket = openSocket(address)
    socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => this.#onConnect())
    this.#frames = new FrameSocket(socket, {
      onFrame: frame => this.#onFrame(frame),
      onDrain: () => events.onDrain(),
      onMalformed: error => this.#giveUp('reset', error.message),
      onEnd: error => this.#onEnd(error)
    })
    this.#connecting = clock.after(connectTimeoutMs, () => this.#giveUp('unreachable'))
    this.#pinging = keepAliveMs > 0 ? clock.every(keepAliveMs, () => this.#ping()) : undefined
  }

  get flightBytes(): number {
    return this.#frames.flightBytes
  }

  /** Sends the greeting, which must be the first frame. */
  greet(hello: Hello, tokens: readonly string[]): void {
    this.#greeting = new CallerGreeting(hello, tokens)
    this.write(this.#greeting.frame)
  }

  /** Works also before the connection is made. False: stop writing until `onDrain`; this frame is still sent. */
  write(frame: Buffer): boolean {
    return this.#frames.write(frame)
  }

  /** Whole frames with their lengths, in one system call. */
  writeAll(parts: readonly Buffer[]): boolean {
    return this.#frames.writeAll(parts)
  }

  pause(): void {
    this.#frames.pause()
  }

  resume(): void {
    this.#frames.resume()
  }

  /** Closes the connection after everything that was written has been sent. */
  finish(): void {
    this.#frames.finish()
  }

  /** Like `finish`, but destroys the connection after `graceMs`. */
  close(graceMs: number): void {
    this.finish()
    this.options.clock.after(graceMs, () => this.abort())
  }

  abort(): void {
    this.#frames.destroy()
  }

  #onConnect(): void {
    this.#isConnected = true
    this.#connecting.cancel()
  }

  #onFrame(frame: OpenedFrame): void {
    if (frame.kind === FrameKind.pong) {
      this.#answering?.cancel()
      this.#answering = undefined
    } else if (frame.kind === FrameKind.refusal) this.#giveUp('reset', decodeRefusal(frame.body))
    else if (this.#isProven(frame)) this.events.onFrame(frame)
  }

  /** False: the frame was a challenge for the common token, or the other node does not have the token. */
  #isProven(frame: OpenedFrame): boolean {
    if (this.#greeting === undefined) return true
    try {
      if (frame.kind === FrameKind.challenge) {
        this.write(this.#greeting.answer(frame, this.#frames.binding))
        return false
      }
      if (frame.kind === FrameKind.welcome) {
        this.#greeting.check({ ...frame, body: frame.body.again() })
        this.#greeting = undefined
      } else if (frame.kind !== FrameKind.gone)
        frame.body.fail('the other node has sent a frame before it has shown who it is')
      return true
    } catch (error) {
      if (error instanceof MalformedFrameError) throw error
      // The other side gets the reason, too, and writes it to its log.
      this.#loss = 'reset'
      this.#reason = reasonOf(error)
      this.#frames.refuse(error)
      return false
    }
  }

  /** Pings also while a pong is awaited, because the other side ends connections without pings. */
  #ping(): void {
    if (!this.#isConnected) return
    if (this.#answering === undefined) this.#awaitAnswer()
    this.#frames.write(encodePing())
  }

  #awaitAnswer(): void {
    const before = this.#frames.bytesRead
    this.#answering = this.options.clock.after(this.options.keepAliveTimeoutMs, () => {
      // This process may have been paused. Data that arrived meanwhile is read before `setImmediate` runs.
      setImmediate(() => {
        if (this.#answering === undefined) return
        // Data still arrives, so the pong may be behind it.
        if (this.#frames.bytesRead > before) this.#awaitAnswer()
        else this.#giveUp('silent')
      })
    })
  }

  #giveUp(kind: LossKind, reason?: string): void {
    this.#loss ??= kind
    this.#reason ??= reason
    this.#frames.destroy()
  }

  #onEnd(error: SocketError | undefined): void {
    this.#connecting.cancel()
    this.#pinging?.cancel()
    this.#answering?.cancel()
    this.#answering = undefined
    const kind = this.#loss ?? lossOf(error)
    this.events.onLost(kind, this.#reason ?? error?.reason ?? this.#suspicion(kind))
  }

  /** A port with TLS ends a connection without TLS silently, so this node names the likely reason. */
  #suspicion(kind: LossKind): string | undefined {
    const isSilentEnd = kind === 'reset' && this.#isConnected && this.#frames.bytesRead === 0
    if (!isSilentEnd || this.options.openSocket !== undefined) return undefined
    return 'the other side ended the connection without an answer. If it has TLS, set axoniq.axonserver.ssl.enabled here, too'
  }
}

function plainSocket({ host, port }: TargetAddress): Socket {
  return connect({ host, port, lookup: lookupHost, noDelay: true })
}

function lossOf(error: NodeJS.ErrnoException | undefined): LossKind {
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
