import { decodeEntryHeader, ENTRY_HEADER_BYTES, writeEntryHeader } from '../../core/entry.js'
import { CLAIM_BYTES, type Claim, OWNER_BYTES, readClaim, TABLES, writeClaim } from './claim.js'

/** The log entry kinds of the receipt feature. */
export const ReceiptEntry = {
  /** Body: `u32 countMax, u8 claims`, each claim followed by `u8 table`, and then another feature's entry that stores events. */
  claimed: 70,
  /** Body: `u64 nowMs`. Advances the `ReceiptClock`, and drops some of the expired receipts. */
  expire: 71,
  /** Body: the secret that authenticates marks. Only the first such entry has an effect. */
  secret: 72
} as const

const CLAIMS_OFFSET = ENTRY_HEADER_BYTES + 5
/** The bit in the number of claims that announces an owner after each `table`. */
const HAS_OWNERS = 0x80

/** The body of a `claimed` entry. It has the proposer's bound, because replicas learn of a changed property at different times. */
export interface ClaimedEntry {
  readonly claims: readonly Claim[]
  readonly countMax: number
  readonly inner: Buffer
}

export function encodeClaimedEntry({ claims, countMax, inner }: ClaimedEntry): Buffer {
  const hasOwners = claims.some(({ owner }) => owner !== 0)
  const entry = Buffer.allocUnsafe(claimOffset(claims.length, hasOwners) + inner.length)
  const { contextId, storedAtMs } = decodeEntryHeader(inner)
  writeEntryHeader({ kind: ReceiptEntry.claimed, contextId, storedAtMs, epoch: 0 }, entry)
  entry.writeUInt32BE(countMax, ENTRY_HEADER_BYTES)
  entry[CLAIMS_OFFSET - 1] = claims.length | (hasOwners ? HAS_OWNERS : 0)
  for (let i = 0; i < claims.length; i++) {
    const claim = claims[i]!
    const offset = claimOffset(i, hasOwners)
    writeClaim(claim, entry, offset)
    entry[offset + CLAIM_BYTES] = TABLES.indexOf(claim.table)
    if (hasOwners) entry.writeUInt32BE(claim.owner, offset + CLAIM_BYTES + 1)
  }
  entry.set(inner, claimOffset(claims.length, hasOwners))
  return entry
}

export function decodeClaimedEntry(entry: Buffer): ClaimedEntry {
  const count = entry[CLAIMS_OFFSET - 1]! & ~HAS_OWNERS
  const hasOwners = count !== entry[CLAIMS_OFFSET - 1]
  const claims: Claim[] = []
  for (let i = 0; i < count; i++) {
    const offset = claimOffset(i, hasOwners)
    const owner = hasOwners ? entry.readUInt32BE(offset + CLAIM_BYTES + 1) : 0
    claims.push(readClaim(entry, offset, TABLES[entry[offset + CLAIM_BYTES]!], owner))
  }
  return {
    claims,
    countMax: entry.readUInt32BE(ENTRY_HEADER_BYTES),
    inner: entry.subarray(claimOffset(count, hasOwners))
  }
}

function claimOffset(index: number, hasOwners: boolean): number {
  return CLAIMS_OFFSET + index * (CLAIM_BYTES + 1 + (hasOwners ? OWNER_BYTES : 0))
}
