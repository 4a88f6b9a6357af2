import {
  type ByteReader,
  computeProof,
  decodeChallenge,
  decodeWelcome,
  encodeProofs,
  findTokenForProof,
  type HandshakeTranscript,
  type Hello,
  type Lane,
  newNonce,
  type PeerAddress
} from '../../../src/peers/index.js'

/** How this node identifies itself to its peers. */
export interface LocalIdentity {
  readonly node: string
  /** A positive safe integer that changes on every start, so that peers can detect a restart. */
  readonly incarnation: number
  /** The internal token and, during rotation, the previous one. Empty if access control is disabled. */
  readonly tokens: readonly string[]
  /** The address at which this node accepts peer connections. */
  readonly address: PeerAddress
  /** This node's cluster, or undefined if it has not joined one yet. */
  readonly cluster: string | undefined
  /** Returns whether this node accepts peer connections at one of its own IP addresses. */
  readonly listensAt?: (ip: string) => boolean
}

export interface HelloTarget {
  readonly lane: Lane
  /** Name of the node being called, or empty for whichever node listens at the address. */
  readonly target: string
  readonly targetIncarnation?: number | undefined
  readonly header?: Buffer
}

const EMPTY = Buffer.alloc(0)

/** The caller's side of the handshake. It proves knowledge of the internal token when challenged, and verifies the peer's proof. */
export class OutboundHandshake {
  /** The first frame of the handshake, with a fresh nonce if this node has a token. */
  readonly hello: Hello
  readonly #tokens: readonly string[]
  #transcript: HandshakeTranscript | undefined

  constructor(identity: LocalIdentity, destination: HelloTarget) {
    const { node, incarnation, tokens, address, cluster } = identity
    const { lane, target, targetIncarnation = 0, header = EMPTY } = destination
    const nonce = tokens.length === 0 ? undefined : newNonce()
    this.#tokens = tokens
    this.hello = { lane, node, incarnation, target, targetIncarnation, header, nonce, address, cluster }
  }

  /** Returns the response to a challenge. Throws if this node has no token. */
  respond(body: ByteReader, binding: string): Buffer {
    const transcript = { hello: this.hello, challenge: decodeChallenge(body), binding }
    if (this.#tokens.length === 0)
      throw new Error(
        'The peer has access control enabled and requires the internal token, but access control is disabled on this node. Enable access control on this node too'
      )
    this.#transcript = transcript
    return encodeProofs(this.#tokens.map(token => computeProof(token, 'caller', transcript)))
  }

  /** Verifies the peer's welcome. Throws if this node has an internal token and the peer has not proved that it knows that token. */
  check(body: ByteReader): void {
    if (this.#tokens.length === 0) return
    const { node, proof } = decodeWelcome(body)
    const proofs = proof === undefined ? [] : [proof]
    if (
      this.#transcript !== undefined &&
      findTokenForProof(this.#tokens, proofs, 'listener', this.#transcript) !== undefined
    )
      return
    throw new Error(
      `Node ${node || '(unnamed)'} did not prove that it has the internal token. Enable access control on that node, with the same accesscontrol.internal-token as on this node`
    )
  }
}
