import {
  type ByteReader,
  computeProof,
  decodeChallenge,
  decodeWelcome,
  encodeProofs,
  findTokenForProof,
  type HandshakeTranscript,
  type Hello
} from '../../../src/peers/index.js'

/** The caller's side of the handshake. It proves knowledge of the internal token when challenged, and verifies the peer's proof. */
export class OutboundHandshake {
  #transcript: HandshakeTranscript | undefined

  constructor(
    private readonly hello: Hello,
    private readonly tokens: readonly string[]
  ) {}

  /** Returns the response to a challenge. Throws if this node has no token. */
  respond(body: ByteReader, binding: string): Buffer {
    const transcript = { hello: this.hello, challenge: decodeChallenge(body), binding }
    if (this.tokens.length === 0)
      throw new Error(
        'The peer has access control enabled and requires the internal token, but access control is disabled on this node. Enable or disable access control on both nodes'
      )
    this.#transcript = transcript
    return encodeProofs(this.tokens.map(token => computeProof(token, 'caller', transcript)))
  }

  /** Verifies the peer's welcome. Throws if this node has an internal token and the peer has not proved that it knows that token. */
  check(body: ByteReader): void {
    if (this.tokens.length === 0) return
    const { node, proof } = decodeWelcome(body)
    const proofs = proof === undefined ? [] : [proof]
    if (
      this.#transcript !== undefined &&
      findTokenForProof(this.tokens, proofs, 'listener', this.#transcript) !== undefined
    )
      return
    throw new Error(
      `Node ${node || '(unnamed)'} did not prove that it has the internal token. Enable access control on that node, with the same accesscontrol.internal-token as on this node`
    )
  }
}
