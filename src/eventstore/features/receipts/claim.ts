import { randomFillSync } from 'node:crypto'
import type { AppendResult } from '../../core/feature.js'

/** The keys that clients generate for their own retries have a separate table, so that they cannot crowd out the others. */
export const TABLES = ['explicit', 'automatic'] as const
export const KEY_BYTES = 16
/** The encoding of a claim: `key, u32 fingerprint, u48 attempt, u48 expiresAtMs`. Log entries, receipts and marks all start with it. */
export const CLAIM_BYTES = 32
/** A `u32 owner` follows a claim in log entries and receipts, once a context has feature version 8. */
export const OWNER_BYTES = 4
const EXPIRY_OFFSET = 26
/** For multiply-shift hashing. They are secret, so that a client cannot choose keys that collide. No result depends on them. */
const MULTIPLIERS = randomFillSync(new Int32Array(8))

/** A transaction's request to be the only one that is stored under a key. */
export interface Claim {
  /** A hash of `KEY_BYTES` bytes, in latin1. The key itself may be personal data, and is never stored. */
  readonly key: string
  /** The `hashOfKey`, for tables in memory. */
  readonly keyHash: number
  /** A checksum of the request's content, which reveals a key that is reused for another request. 0 matches any content. */
  readonly fingerprint: number
  /** Identifies one delivery of a command. It is 0 for the key of an append. */
  readonly attempt: number
  /** By the wall clock for an automatic key, and otherwise by the `ReceiptClock`. */
  readonly expiresAtMs: number
  readonly table: (typeof TABLES)[number]
  /** Whose share the receipt counts towards; see `receiptOwnerOf`. With 0, only the bound of the table applies. */
  readonly owner: number
}

/** A claim that was granted, and the transaction that it has stored. */
export type Receipt = Claim & AppendResult

/** Returns a hash of 31 bits, which differs between processes. A key is itself a cryptographic hash, so its first bytes are enough. */
export function hashOfKey(key: string): number {
  let hash = 0
  for (let i = 0; i < MULTIPLIERS.length; i++)
    hash = (hash + Math.imul(MULTIPLIERS[i]!, key.charCodeAt(i))) | 0
  return hash >>> 1
}

export function writeClaim(claim: Claim, target: Buffer, offset: number): void {
  // For so few bytes, this is faster than a native call.
  for (let i = 0; i < KEY_BYTES; i++) target[offset + i] = claim.key.charCodeAt(i)
  target.writeUInt32BE(claim.fingerprint, offset + KEY_BYTES)
  target.writeUIntBE(claim.attempt, offset + KEY_BYTES + 4, 6)
  target.writeUIntBE(claim.expiresAtMs, offset + EXPIRY_OFFSET, 6)
}

export function readClaim(
  source: Buffer,
  offset: number,
  table: Claim['table'] = 'explicit',
  owner = 0
): Claim {
  const key = source.toString('latin1', offset, offset + KEY_BYTES)
  return {
    key,
    keyHash: hashOfKey(key),
    fingerprint: source.readUInt32BE(offset + KEY_BYTES),
    attempt: source.readUIntBE(offset + KEY_BYTES + 4, 6),
    expiresAtMs: source.readUIntBE(offset + EXPIRY_OFFSET, 6),
    table,
    owner
  }
}
