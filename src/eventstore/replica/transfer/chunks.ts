import { ServerError } from '../../../wire/index.js'

/**
 * One chunk of a state transfer, at most 1 MiB. A segment chunk is `u8 1, u32 index in the manifest, u48 offset`, followed by file bytes. A
 * range chunk is `u8 2, u8 flags, u32 length, end key`, followed by the range's items unless the receiver already has them.
 */
export type TransferChunk = SegmentChunk | RangeChunk

/** A run of bytes of one segment file. */
export interface SegmentChunk {
  readonly kind: 'segment'
  readonly manifestIndex: number
  readonly offset: number
  readonly bytes: Buffer
}

/** The items of one key range, or a fragment of them. */
export interface RangeChunk {
  readonly kind: 'range'
  /** The inclusive end key of the range. Empty for the last range, which is unbounded. */
  readonly end: Buffer
  /** Whether the receiver already has this range's items, in which case none are sent. */
  readonly isUnchanged: boolean
  /** Whether more chunks of this range follow. */
  readonly hasMore: boolean
  readonly items: Buffer
}

export const CHUNK_BYTES_MAX = 1024 * 1024

const SEGMENT_KIND = 1
const RANGE_KIND = 2
const SEGMENT_HEADER_BYTES = 11
const RANGE_HEADER_BYTES = 6
const UNCHANGED_FLAG = 1
const MORE_FLAG = 2

export function encodeChunk(chunk: TransferChunk): Buffer {
  if (chunk.kind === 'segment') {
    const header = Buffer.allocUnsafe(SEGMENT_HEADER_BYTES)
    header.writeUInt8(SEGMENT_KIND, 0)
    header.writeUInt32BE(chunk.manifestIndex, 1)
    header.writeUIntBE(chunk.offset, 5, 6)
    return Buffer.concat([header, chunk.bytes])
  }
  const header = Buffer.allocUnsafe(RANGE_HEADER_BYTES)
  header.writeUInt8(RANGE_KIND, 0)
  header.writeUInt8((chunk.isUnchanged ? UNCHANGED_FLAG : 0) | (chunk.hasMore ? MORE_FLAG : 0), 1)
  header.writeUInt32BE(chunk.end.length, 2)
  return Buffer.concat([header, chunk.end, chunk.items])
}

export function decodeChunk(bytes: Buffer): TransferChunk {
  const kind = bytes.readUInt8(0)
  if (kind === SEGMENT_KIND) {
    return {
      kind: 'segment',
      manifestIndex: bytes.readUInt32BE(1),
      offset: bytes.readUIntBE(5, 6),
      bytes: bytes.subarray(SEGMENT_HEADER_BYTES)
    }
  }
  if (kind !== RANGE_KIND)
    throw new ServerError('AXONIQ-2200', `A state transfer chunk has unknown kind ${kind}`)
  const flags = bytes.readUInt8(1)
  const endAt = RANGE_HEADER_BYTES + bytes.readUInt32BE(2)
  return {
    kind: 'range',
    isUnchanged: (flags & UNCHANGED_FLAG) !== 0,
    hasMore: (flags & MORE_FLAG) !== 0,
    end: bytes.subarray(RANGE_HEADER_BYTES, endAt),
    items: bytes.subarray(endAt)
  }
}
