import { crc32 } from 'node:zlib'
import type { Segment } from '../segment.js'
import { BLOCK_BYTES, BLOCK_ENTRY_BYTES, BlockIndex } from './block-index.js'
import { readU32 } from './event-frames.js'
import { readU64 } from './record-header.js'

/**
 * Size of the trailer. A sealed segment ends with the block index, followed by the trailer: `u32 magic, u32 blocks, u32 records, u32
 * dataLength, u64 firstToken, u64 nextToken, u32 checksum over the record headers' checksums, u32 index checksum, u32 trailer checksum`. A
 * rewritten segment has `u8 marker, u24 version` instead of the magic, and a shift table before the block index.
 */
export const TRAILER_BYTES = 44

const MAGIC = 0x4d796531
const REWRITTEN_MARKER = 0x52
const FOOTER_CRC_SEED = 0x466f6f74
const CRC_OFFSET = 40

export interface SegmentTrailer {
  readonly version: number
  readonly blocks: number
  readonly records: number
  readonly dataLength: number
  readonly firstToken: number
  readonly nextToken: number
  readonly recordsCrc: number
  readonly indexCrc: number
}

export function encodeFooter(segment: Segment): Buffer {
  const index = segment.index!.encode()
  const trailer = Buffer.allocUnsafe(TRAILER_BYTES)
  trailer.writeUInt32BE(segment.version === 0 ? MAGIC : (REWRITTEN_MARKER << 24) + segment.version, 0)
  trailer.writeUInt32BE(segment.index!.length, 4)
  trailer.writeUInt32BE(segment.records, 8)
  trailer.writeUInt32BE(segment.dataLength, 12)
  trailer.writeBigUInt64BE(BigInt(segment.firstToken), 16)
  trailer.writeBigUInt64BE(BigInt(segment.nextToken), 24)
  trailer.writeUInt32BE(segment.chain.value, 32)
  trailer.writeUInt32BE(crc32(index, FOOTER_CRC_SEED), 36)
  trailer.writeUInt32BE(crc32(trailer.subarray(0, CRC_OFFSET), FOOTER_CRC_SEED), CRC_OFFSET)
  return Buffer.concat([index, trailer])
}

/** Decodes the trailer from the last bytes of a file whose size is `fileLength`. Returns undefined if there is no valid trailer. */
export function decodeTrailer(bytes: Buffer, fileLength: number): SegmentTrailer | undefined {
  const at = bytes.length - TRAILER_BYTES
  if (at < 0) return undefined
  const version = bytes[at] === REWRITTEN_MARKER ? bytes.readUIntBE(at + 1, 3) : 0
  if (version === 0 && readU32(bytes, at) !== MAGIC) return undefined
  const expectedCrc = readU32(bytes, at + CRC_OFFSET)
  if (crc32(bytes.subarray(at, at + CRC_OFFSET), FOOTER_CRC_SEED) !== expectedCrc) return undefined
  const trailer: SegmentTrailer = {
    version,
    blocks: readU32(bytes, at + 4),
    records: readU32(bytes, at + 8),
    dataLength: readU32(bytes, at + 12),
    firstToken: readU64(bytes, at + 16),
    nextToken: readU64(bytes, at + 24),
    recordsCrc: readU32(bytes, at + 32),
    indexCrc: readU32(bytes, at + 36)
  }
  const length = trailer.dataLength + trailer.blocks * BLOCK_ENTRY_BYTES + TRAILER_BYTES
  return (version === 0 ? length === fileLength : length < fileLength) ? trailer : undefined
}

/** Returns an upper bound on the size of the block index and trailer. Relies on every block but the last having at least BLOCK_BYTES. */
export function footerBytesMax(fileLength: number): number {
  const blocksMax = Math.floor(fileLength / BLOCK_BYTES) + 1
  return Math.min(fileLength, blocksMax * BLOCK_ENTRY_BYTES + TRAILER_BYTES)
}

/** Decodes the block index. `bytes` must end with the given trailer. Returns undefined if the index does not match its checksum. */
export function decodeFooterIndex(bytes: Buffer, trailer: SegmentTrailer): BlockIndex | undefined {
  const end = bytes.length - TRAILER_BYTES
  const start = end - trailer.blocks * BLOCK_ENTRY_BYTES
  if (start < 0) return undefined
  const index = bytes.subarray(start, end)
  if (crc32(index, FOOTER_CRC_SEED) !== trailer.indexCrc) return undefined
  return BlockIndex.decode(trailer.firstToken, index)
}
