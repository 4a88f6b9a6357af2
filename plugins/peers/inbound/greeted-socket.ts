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

/** A connection that another node has opened: first a greeting, then the frames of its lane. A malformed frame ends only this one. */
export class GreetedSocket {
  readonly #frames: FrameSocket
  readonly #waiting: Timer
  #caller: Pick<Hello, 'node' | 'cluster'> | undefined
  #inbound: InboundStream | undefined
  /** Set while the caller has greeted, and still has to prove that it has the common token. */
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
      this.refuse(new Error('The connection did not begin with a greeting'))
    )
  }

  /** Address and port of the caller. */
  get peer(): string {
    return this.#frames.peer
  }

  /** The caller as it has introduced itself; undefined before its greeting. */
  get caller(): Pick<Hello, 'node' | 'cluster'> | undefined {
    return this.#caller
  }

  /** Address of the caller. */
  get host(): string | undefined {
    return this.socket.remoteAddress
  }

  get bytesRead(): number {
    return this.#frames.bytesRead
  }

  /** False: stop writing until `onDrain`; this frame is still sent. */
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
    const farewell = this.#inbound?.farewell?.()
    if (farewell === undefined) this.#frames.finish()
    else this.endWith(farewell)
  }

  endWith(frame: Buffer): void {
    this.#frames.endWith(frame)
  }

  /** Ends the connection, and reports the reason to the caller and in the log. */
  refuse(error: Error): void {
    this.listener.refused(this.#caller?.node, this.#frames.peer, error)
    if (this.listener.isCrowded) this.destroy()
    else this.abort(error)
  }

  /** Ends the connection, and tells the caller why. */
  abort(error: Error): void {
    this.#frames.refuse(error)
  }

  /** Ends the connection without telling the caller why. */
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
    if (kind !== FrameKind.hello) body.fail('the first frame is no greeting')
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
    if (kind !== FrameKind.proof) body.fail('a proof of the common token is awaited')
    const { hello } = greeted
    const { tokens } = this.listener.options.identity
    const token = provenToken(tokens, decodeProofs(body), 'caller', greeted)
    this.#greeted = undefined
    if (token !== undefined) this.#welcome(hello, proofOf(token, 'listener', greeted))
    else
      this.refuse(
        new Error(
          `Node ${hello.node} does not have the common token: give all nodes the same accesscontrol.internal-token`
        )
      )
  }

  #welcome(hello: Hello, proof?: string): void {
    this.#waiting.cancel()
    this.#caller = { node: hello.node, cluster: hello.cluster }
    this.#inbound = this.listener.greet(this, hello, proof)
  }

  /** Why the certificate does not belong to the node that the caller claims to be; undefined: it does. */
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

/** Copies the header, which is a view of the received bytes, because it is kept until the proof arrives. */
function ownCopy(hello: Hello): Hello {
  return { ...hello, header: Buffer.from(hello.header) }
}
