import { decodeEntryHeader, ENTRY_HEADER_BYTES, writeEntryHeader } from '../../core/entry.js'
import { CLAIM_BYTES, type Claim, readClaim, TABLES, writeClaim } from './claim.js'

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

/** The body of a `claimed` entry. It has the proposer's bound, because replicas learn of a changed property at different times. */
export interface ClaimedEntry {
  readonly claims: readonly Claim[]
  readonly countMax: number
  readonly inner: Buffer
}

export function encodeClaimedEntry({ claims, countMax, inner }: ClaimedEntry): Buffer {
  const { contextId, storedAtMs } = decodeEntryHeader(inner)
  const entry = Buffer.allocUnsafe(claimOffset(claims.length) + inner.length)
  writeEntryHeader({ kind: ReceiptEntry.claimed, contextId, storedAtMs }, entry)
  entry.writeUInt32BE(countMax, ENTRY_HEADER_BYTES)
  entry[CLAIMS_OFFSET - 1] = claims.length
  for (const [i, claim] of claims.entries()) {
    writeClaim(claim, entry, claimOffset(i))
    entry[claimOffset(i) + CLAIM_BYTES] = TABLES.indexOf(claim.table)
  }
  entry.set(inner, claimOffset(claims.length))
  return entry
}

export function decodeClaimedEntry(entry: Buffer): ClaimedEntry {
  const claims: Claim[] = []
  for (let i = 0; i < entry[CLAIMS_OFFSET - 1]!; i++)
    claims.push(readClaim(entry, claimOffset(i), TABLES[entry[claimOffset(i) + CLAIM_BYTES]!]))
  return {
    claims,
    countMax: entry.readUInt32BE(ENTRY_HEADER_BYTES),
    inner: entry.subarray(claimOffset(claims.length))
  }
}

function claimOffset(index: number): number {
  return CLAIMS_OFFSET + index * (CLAIM_BYTES + 1)
}
