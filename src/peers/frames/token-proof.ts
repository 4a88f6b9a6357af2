import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { Hello } from './control-frames.js'

/**
 * The handshake data that each node signs with an HMAC. The HMAC proves that the node knows the internal token without revealing it. The
 * data is unique to the connection, which prevents replay. With TLS, channel binding also prevents relaying. Without TLS, a man in the
 * middle can relay the handshake and then impersonate either node.
 */
export interface HandshakeTranscript {
  readonly hello: Hello
  /** The nonce that the listener chose for this connection. */
  readonly challenge: string
  /** The TLS channel binding, identical at both ends (RFC 9266). Empty without TLS. */
  readonly binding: string
}

export type HandshakeSide = 'caller' | 'listener'

const NONCE_BYTES = 16

export function newNonce(): string {
  return randomBytes(NONCE_BYTES).toString('hex')
}

/** Computes one side's proof of `token`: the hex-encoded HMAC-SHA256 of the transcript. The HMAC input is part of the wire format. */
export function computeProof(
  token: string,
  side: HandshakeSide,
  { hello, challenge, binding }: HandshakeTranscript
): string {
  const { lane, node, incarnation, target, targetIncarnation, header, nonce, address, cluster } = hello
  const fields = [
    side,
    lane,
    node,
    incarnation,
    target,
    targetIncarnation,
    header.toString('base64'),
    nonce ?? '',
    address.host,
    address.port,
    cluster ?? '',
    challenge,
    binding
  ]
  return createHmac('sha256', token).update(JSON.stringify(fields)).digest('hex')
}

/** Returns the first of `tokens` that matches one of `proofs`, or undefined if none does. */
export function findTokenForProof(
  tokens: readonly string[],
  proofs: readonly string[],
  side: HandshakeSide,
  transcript: HandshakeTranscript
): string | undefined {
  return tokens.find(token => {
    const expected = Buffer.from(computeProof(token, side, transcript))
    return proofs.some(proof => {
      const actual = Buffer.from(proof)
      return actual.length === expected.length && timingSafeEqual(actual, expected)
    })
  })
}
