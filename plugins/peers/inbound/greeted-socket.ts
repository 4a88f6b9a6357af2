import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Timer } from '../../../src/kernel/index.js'
import {
  decodeHello,
  decodeProofs,
  decodeRefusal,
  encodeChallenge,
  FrameKind,
  type Greeted,
  type Hello,
  newNonce,
  type OpenedFrame,
  proofOf,
  provenToken
} from '../../../src/peers/index.js'
import { FrameSocket } from '../sockets/frame-socket.js'
import type { InboundStream } from './inbound-stream.js'
import type { PeerListener } from './peer-listener.js'

const HELLO_MS_MAX = 5000

/** A connection opened by a peer. It performs the handshake, then passes frames to the handler for its lane. */
export class GreetedSocket {
  readonly #frames: FrameSocket
  readonly #waiting: Timer
  #caller: Pick<Hello, 'node' | 'cluster'> | undefined
  #inbound: InboundStream | undefined
  /** Set after the caller's hello, until it has proved that it knows the internal token. */
  #greeted: Greeted | undefined

  constructor(
    private readonly socket: Socket,
    private readonly listener: PeerListener
  ) {
    this.#frames = new FrameSocket(socket, {
      onFrame: frame => this.#onFrame(frame),
      onDrain: () => this.#inbound?.onDrain?.(),
      onMalformed: error => this.refuse(error),
      onEnd: () => this.#onEnd()
    })
    this.#waiting = listener.options.clock.after(HELLO_MS_MAX, () =>
      this.refuse(new Error('The handshake was not completed in time'))
    )
  }

  /** The caller's address and port. */
  get peer(): string {
    return this.#frames.peer
  }

  /** The node and cluster that the caller claimed, or undefined before the handshake. */
  get caller(): Pick<Hello, 'node' | 'cluster'> | undefined {
    return this.#caller
  }

  /** The caller's IP address. */
  get host(): string | undefined {
    return this.socket.remoteAddress
  }

  get bytesRead(): number {
    return this.#frames.bytesRead
  }

  /** Sends a frame. Returns false on backpressure: the frame is still sent, but wait for `onDrain` before the next. */
  write(frame: Buffer): boolean {
    return this.#frames.write(frame)
  }

  /** Sends frames that already have their length prefixes, in one system call. */
  writeAll(parts: readonly Buffer[]): boolean {
    return this.#frames.writeAll(parts)
  }

  pause(): void {
    this.#frames.pause()
  }

  resume(): void {
    this.#frames.resume()
  }

  /** Closes the connection after all written data has been sent. */
  finish(): void {
    const farewell = this.#inbound?.farewell?.()
    if (farewell === undefined) this.#frames.finish()
    else this.endWith(farewell)
  }

  endWith(frame: Buffer): void {
    this.#frames.endWith(frame)
  }

  /** Closes the connection, reporting the reason to the caller and in the log. */
  refuse(error: Error): void {
    this.listener.refused(this.#caller?.node, this.#frames.peer, error)
    if (this.listener.isCrowded) this.destroy()
    else this.abort(error)
  }

  /** Closes the connection and sends the reason to the caller. */
  abort(error: Error): void {
    this.#frames.refuse(error)
  }

  /** Closes the connection without sending a reason. */
  destroy(): void {
    this.#frames.destroy()
  }

  #onFrame(frame: OpenedFrame): void {
    if (frame.kind === FrameKind.refusal) this.refuse(new Error(decodeRefusal(frame.body)))
    else if (this.#greeted !== undefined) this.#prove(frame, this.#greeted)
    else if (this.#inbound === undefined) this.#greet(frame)
    else this.#inbound.onFrame(frame)
  }

  #greet({ kind, body }: OpenedFrame): void {
    if (kind !== FrameKind.hello) body.fail('the first frame is not a hello')
    const hello = decodeHello(body)
    const foreign = this.#foreignness(hello)
    if (foreign !== undefined) {
      this.#caller = { node: hello.node, cluster: hello.cluster }
      this.refuse(new Error(foreign))
      return
    }
    if (this.listener.options.identity.tokens.length === 0) {
      this.#welcome(hello)
      return
    }
    const challenge = newNonce()
    this.#greeted = { hello: ownCopy(hello), challenge, binding: this.#frames.binding }
    this.write(encodeChallenge(challenge))
  }

  #prove({ kind, body }: OpenedFrame, greeted: Greeted): void {
    if (kind !== FrameKind.proof) body.fail('expected a proof of the internal token')
    const { hello } = greeted
    const { tokens } = this.listener.options.identity
    const token = provenToken(tokens, decodeProofs(body), 'caller', greeted)
    this.#greeted = undefined
    if (token !== undefined) this.#welcome(hello, proofOf(token, 'listener', greeted))
    else
      this.refuse(
        new Error(
          `Node ${hello.node} does not have this node's internal token; set the same accesscontrol.internal-token on all nodes`
        )
      )
  }

  #welcome(hello: Hello, proof?: string): void {
    this.#waiting.cancel()
    this.#caller = { node: hello.node, cluster: hello.cluster }
    this.#inbound = this.listener.greet(this, hello, proof)
  }

  /** Returns why the certificate does not match the node that the caller claims to be, or undefined if it does. */
  #foreignness({ node, address }: Hello): string | undefined {
    const { tls, hostOf } = this.listener.options
    if (tls === undefined) return undefined
    return tls.refusalOf(this.socket as TLSSocket, hostOf(node) ?? address.host)
  }

  #onEnd(): void {
    this.#waiting.cancel()
    this.listener.ended(this)
    this.#inbound?.onEnd()
  }
}

/** Copies the header, which is a view of the read buffer, because it is retained until the proof arrives. */
function ownCopy(hello: Hello): Hello {
  return { ...hello, header: Buffer.from(hello.header) }
}
