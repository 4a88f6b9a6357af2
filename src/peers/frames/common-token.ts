import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { Hello } from './greeting.js'

/**
 * The handshake data that nodes authenticate with an HMAC to prove that they know the internal token without sending it. The data is unique
 * to the connection, which prevents replay. With TLS, channel binding also prevents relaying; without TLS, a man in the middle can relay
 * the handshake and then impersonate either node.
 */
export interface Greeted {
  readonly hello: Hello
  /** The nonce that the listener chose for this connection. */
  readonly challenge: string
  /** The TLS channel binding, identical at both ends (RFC 9266). Empty without TLS. */
  readonly binding: string
}

export type Side = 'caller' | 'listener'

const NONCE_BYTES = 16

export function newNonce(): string {
  return randomBytes(NONCE_BYTES).toString('hex')
}

/** Computes one side's proof of `token`: the hex-encoded HMAC-SHA256 of the transcript. The input is part of the wire format. */
export function proofOf(token: string, side: Side, { hello, challenge, binding }: Greeted): string {
  const { lane, node, incarnation, target, targetIncarnation, header, nonce, address, cluster } = hello
  const said = [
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
  return createHmac('sha256', token).update(JSON.stringify(said)).digest('hex')
}

/** Returns the first of `tokens` that matches one of `proofs`, or undefined if none does. */
export function provenToken(
  tokens: readonly string[],
  proofs: readonly string[],
  side: Side,
  greeted: Greeted
): string | undefined {
  return tokens.find(token => {
    const expected = Buffer.from(proofOf(token, side, greeted))
    return proofs.some(proof => {
      const given = Buffer.from(proof)
      return given.length === expected.length && timingSafeEqual(given, expected)
    })
  })
}
