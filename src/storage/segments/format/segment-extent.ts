import { crc32 } from 'node:zlib'
import { BLOCK_ENTRY_BYTES } from './block-index.js'
import { readU32 } from './event-frames.js'
import { readU64 } from './record-header.js'

/**
 * Target extent size. Once an extent has reached this size, it ends at the next record boundary. Recovery skips complete extents, so it
 * reads only about this much of the active segment. Indexes are stored per extent, so this value must never change for existing data.
 */
export const EXTENT_BYTES = 16 * 1024 * 1024

/** A complete extent: about 16 MiB of consecutive records in a segment. The indexes for these records are stored as a unit. */
export interface SegmentExtent {
  readonly segment: number
  readonly firstToken: number
  readonly nextToken: number
  /** Running totals of the segment at the end of this extent: bytes, records, and the checksum over the record headers' checksums. */
  readonly length: number
  readonly records: number
  readonly recordsCrc: number
  /** Block index entries for the blocks that start in this extent. */
  readonly blocks: Buffer
}

const EXTENT_CRC_SEED = 0x50617274
const HEAD_BYTES = 40

/**
 * Encodes an extent as `u64 segment, u64 firstToken, u64 nextToken, u32 length, u32 records, u32 recordsCrc, u32 checksum of all other
 * bytes`, followed by the block index entries.
 */
export function encodeExtent(extent: SegmentExtent): Buffer {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  head.writeBigUInt64BE(BigInt(extent.segment), 0)
  head.writeBigUInt64BE(BigInt(extent.firstToken), 8)
  head.writeBigUInt64BE(BigInt(extent.nextToken), 16)
  head.writeUInt32BE(extent.length, 24)
  head.writeUInt32BE(extent.records, 28)
  head.writeUInt32BE(extent.recordsCrc, 32)
  head.writeUInt32BE(extentCrc(head, extent.blocks), 36)
  return Buffer.concat([head, extent.blocks])
}

/** Decodes the output of `encodeExtent`. Returns undefined if the bytes are corrupt. */
export function decodeExtent(bytes: Buffer): SegmentExtent | undefined {
  if (bytes.length < HEAD_BYTES || (bytes.length - HEAD_BYTES) % BLOCK_ENTRY_BYTES !== 0) return undefined
  const blocks = bytes.subarray(HEAD_BYTES)
  if (extentCrc(bytes, blocks) !== readU32(bytes, 36)) return undefined
  return {
    segment: readU64(bytes, 0),
    firstToken: readU64(bytes, 8),
    nextToken: readU64(bytes, 16),
    length: readU32(bytes, 24),
    records: readU32(bytes, 28),
    recordsCrc: readU32(bytes, 32),
    blocks
  }
}

export function isSameExtent(a: SegmentExtent, b: SegmentExtent | undefined): boolean {
  return b !== undefined && encodeExtent(a).equals(encodeExtent(b))
}

/** Returns the number of leading extents that are contiguous from the start of the segment. */
export function countContiguousExtents(extents: readonly SegmentExtent[], segment: number): number {
  let count = 0
  let token = segment
  for (const extent of extents) {
    if (extent.segment !== segment || extent.firstToken !== token) break
    token = extent.nextToken
    count++
  }
  return count
}

function extentCrc(head: Buffer, blocks: Buffer): number {
  return crc32(blocks, crc32(head.subarray(0, 36), EXTENT_CRC_SEED))
}
