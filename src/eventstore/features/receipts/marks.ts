// A mark is a command's claim in the form in which it travels through a handler into its events. It is `claim, key tag, signature` in
// Base64. The key tag shows whether a follow-up command has inherited its key. Every part that derives from the command is an
// HMAC (RFC 2104) under the context's secret, so a reader can guess nothing from it. The claim's owner is in the low bits of its expiry,
// which needs no precision, because nodes of release 0.5 recognize a mark by its length.

import { createHmac, timingSafeEqual } from 'node:crypto'
import {
  type CommandLookup,
  MARK_SEPARATOR,
  markInBaggage,
  markOf,
  RECEIPT_OWNERS,
  readEventContent
} from '../../../wire/index.js'
import { CLAIM_BYTES, type Claim, hashOfKey, KEY_BYTES, readClaim, writeClaim } from './claim.js'

const SIGNED_BYTES = CLAIM_BYTES + 5
const MARK_BYTES = SIGNED_BYTES + 8
const SEPARATOR = Buffer.from(MARK_SEPARATOR)

/** Creates the claim of a new attempt, and its mark. `nonce` must be unique. */
export function issueMark(
  secret: string,
  { scope, key, id, payload, ancestors, owner = 0 }: CommandLookup,
  { nonce, expiresAtMs }: { readonly nonce: string; readonly expiresAtMs: number }
): { claim: Claim; mark: string } {
  const keyTag = hmac(secret, `tag ${key}`).subarray(0, SIGNED_BYTES - CLAIM_BYTES)
  // A saga may send many commands with the key of the request that started it. They are not retries of each other.
  const isInherited = ancestors.some(mark => Buffer.from(mark, 'base64url').includes(keyTag, CLAIM_BYTES))
  const digest = hmac(secret, `key ${scope} ${isInherited ? id : key}`).toString('latin1', 0, KEY_BYTES)
  const claim: Claim = {
    key: digest,
    keyHash: hashOfKey(digest),
    fingerprint: hmac(secret, `payload ${key} ${payload}`).readUInt32BE(),
    attempt: hmac(secret, `attempt ${nonce}`).readUIntBE(0, 6) || 1,
    expiresAtMs: Math.ceil(expiresAtMs / RECEIPT_OWNERS) * RECEIPT_OWNERS + owner,
    table: 'explicit',
    owner
  }
  const mark = Buffer.allocUnsafe(MARK_BYTES)
  writeClaim(claim, mark, 0)
  mark.set(keyTag, CLAIM_BYTES)
  mark.set(signatureOf(secret, mark), SIGNED_BYTES)
  return { claim, mark: mark.toString('base64url') }
}

/** Returns the claim in a mark, or undefined if the mark is forged, or was issued by another context. */
export function verifyMark(secret: string, text: string): Claim | undefined {
  const mark = Buffer.from(text, 'base64url')
  if (secret === '' || mark.length !== MARK_BYTES) return undefined
  if (!timingSafeEqual(mark.subarray(SIGNED_BYTES), signatureOf(secret, mark))) return undefined
  const claim = readClaim(mark, 0)
  return { ...claim, owner: claim.expiresAtMs % RECEIPT_OWNERS }
}

/** A quick test for whether `causeOf` can find anything. The event need not be valid. */
export function mayHaveMark(event: Buffer): boolean {
  return event.includes(SEPARATOR)
}

/**
 * Returns the mark of the command that has directly caused a valid event in stored form. Axon Framework 5 records the cause as
 * `causationId`, and the root as `correlationId`. Axon Framework 4 records them as `correlationId` and `traceId`, unless its tracing
 * starter has replaced both.
 */
export function causeOf(event: Buffer): string | undefined {
  const metaData = readEventContent(event).metaData()
  if (metaData.has('causationId')) return markOf(metaData.get('causationId'))
  return metaData.has('traceId') ? markOf(metaData.get('correlationId')) : markInBaggage(metaData)
}

function signatureOf(secret: string, mark: Buffer): Buffer {
  return hmac(secret, mark.subarray(0, SIGNED_BYTES)).subarray(0, MARK_BYTES - SIGNED_BYTES)
}

function hmac(secret: string, data: string | Buffer): Buffer {
  return createHmac('sha256', secret).update(data).digest()
}
