import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Clock, Timer } from '../../../src/kernel/index.js'
import {
  computeProof,
  decodeHello,
  decodeProofs,
  decodeRefusal,
  encodeChallenge,
  FrameKind,
  findTokenForProof,
  type HandshakeTranscript,
  type Hello,
  newNonce,
  type ParsedFrame
} from '../../../src/peers/index.js'
import type { PortTls } from '../../../src/wire/index.js'
import { FrameSocket } from '../sockets/frame-socket.js'
import type { LocalIdentity } from '../sockets/handshake.js'

/** Handles the frames of an inbound connection after the handshake. */
export interface LaneHandler {
  onFrame(frame: ParsedFrame): void
  onDrain?(): void
  /** Returns the last frame to send when this node shuts down. */
  goodbye?(): Buffer
  /** Called when the connection has closed. */
  onEnd(): void
}

export interface InboundStats {
  frames: number
  /** Connections that this node rejected or evicted. */
  refused: number
}

export interface HandshakeOptions {
  /** TLS configuration, or undefined for plaintext. */
  readonly tls?: PortTls | undefined
  readonly identity: LocalIdentity
  readonly clock: Clock
  /** Returns a node's host according to the cluster metadata, or undefined if the node is unknown. */
  readonly hostOf: (node: string) => string | undefined
}

/** What an inbound connection needs from the listener that accepted it. */
export interface ConnectionOwner {
  readonly options: HandshakeOptions
  readonly isNearLimit: boolean
  completeHandshake(connection: InboundConnection, hello: Hello, proof?: string): LaneHandler | undefined
  refused(node: string | undefined, peer: string, error: Error): void
  ended(connection: InboundConnection): void
}

const HANDSHAKE_TIMEOUT_MS = 5000

/** A connection opened by a peer. It performs the handshake, then passes frames to the handler for its lane. */
export class InboundConnection {
  readonly frames: FrameSocket
  readonly #handshakeTimer: Timer
  #caller: Pick<Hello, 'node' | 'cluster'> | undefined
  #handler: LaneHandler | undefined
  /** The handshake so far. It is set when the caller's hello arrives, and cleared once the caller has proved that it has the token. */
  #transcript: HandshakeTranscript | undefined

  constructor(
    private readonly socket: Socket,
    private readonly listener: ConnectionOwner
  ) {
    this.frames = new FrameSocket(socket, {
      onFrame: frame => this.#onFrame(frame),
      onDrain: () => this.#handler?.onDrain?.(),
      onMalformed: error => this.refuse(error),
      onEnd: () => this.#onEnd()
    })
    this.#handshakeTimer = listener.options.clock.after(HANDSHAKE_TIMEOUT_MS, () =>
      this.refuse(new Error('The handshake was not completed in time'))
    )
  }

  /** The node and cluster that the caller claimed, or undefined before the handshake. */
  get caller(): Pick<Hello, 'node' | 'cluster'> | undefined {
    return this.#caller
  }

  /** The caller's IP address. */
  get host(): string | undefined {
    return this.socket.remoteAddress
  }

  /** Closes the connection after all written data has been sent. */
  finish(): void {
    const goodbye = this.#handler?.goodbye?.()
    if (goodbye === undefined) this.frames.finish()
    else this.frames.endWith(goodbye)
  }

  /** Closes the connection, reporting the reason to the caller and in the log. */
  refuse(error: Error): void {
    this.listener.refused(this.#caller?.node, this.frames.peer, error)
    if (this.listener.isNearLimit) this.frames.destroy()
    else this.frames.refuse(error)
  }

  #onFrame(frame: ParsedFrame): void {
    if (frame.kind === FrameKind.refusal) this.refuse(new Error(decodeRefusal(frame.body)))
    else if (this.#transcript !== undefined) this.#onProof(frame, this.#transcript)
    else if (this.#handler === undefined) this.#onHello(frame)
    else this.#handler.onFrame(frame)
  }

  #onHello({ kind, body }: ParsedFrame): void {
    if (kind !== FrameKind.hello) body.fail('the first frame is not a Hello frame')
    const hello = decodeHello(body)
    const mismatch = this.#checkCertificate(hello)
    if (mismatch !== undefined) {
      this.#caller = { node: hello.node, cluster: hello.cluster }
      this.refuse(new Error(mismatch))
      return
    }
    if (this.listener.options.identity.tokens.length === 0) {
      this.#welcome(hello)
      return
    }
    const challenge = newNonce()
    this.#transcript = { hello: ownCopy(hello), challenge, binding: this.frames.binding }
    this.frames.write(encodeChallenge(challenge))
  }

  #onProof({ kind, body }: ParsedFrame, transcript: HandshakeTranscript): void {
    if (kind !== FrameKind.proof) body.fail('expected a proof of the internal token')
    const { hello } = transcript
    const { tokens } = this.listener.options.identity
    const token = findTokenForProof(tokens, decodeProofs(body), 'caller', transcript)
    this.#transcript = undefined
    if (token !== undefined) this.#welcome(hello, computeProof(token, 'listener', transcript))
    else
      this.refuse(
        new Error(
          `Node ${hello.node} does not have this node's internal token; set the same accesscontrol.internal-token on all nodes`
        )
      )
  }

  #welcome(hello: Hello, proof?: string): void {
    this.#handshakeTimer.cancel()
    this.#caller = { node: hello.node, cluster: hello.cluster }
    this.#handler = this.listener.completeHandshake(this, hello, proof)
  }

  /** Checks that the certificate belongs to the node that the caller claims to be. Returns the problem, or undefined if it matches. */
  #checkCertificate({ node, address }: Hello): string | undefined {
    const { tls, hostOf } = this.listener.options
    if (tls === undefined) return undefined
    return tls.refusalOf(this.socket as TLSSocket, hostOf(node) ?? address.host)
  }

  #onEnd(): void {
    this.#handshakeTimer.cancel()
    this.listener.ended(this)
    this.#handler?.onEnd()
  }
}

/** Copies the hello's header out of the read buffer, because the hello must be kept until the proof arrives. */
function ownCopy(hello: Hello): Hello {
  return { ...hello, header: Buffer.from(hello.header) }
}
