import assert from 'node:assert'

/**
 * Keys of the state in the key-value store, as of the last checkpoint. A key is a bucket and a suffix, which orders the items of the
 * bucket. The bucket is kind and key space; for data of one aggregate, the length of its id and the id follow. A context has two key
 * spaces: one holds its state, and the other is empty or receives the state that will replace it. Features add kinds of their own.
 */
export const KeyKind = {
  /** bucket: one aggregate; suffix: first token of a part; value: file positions of the aggregate's events in this part */
  aggregateRun: 0x41,
  /** suffix: aggregate id; value: its highest sequence number in complete parts */
  highestSequence: 0x48,
  /** suffix: first token of a part that is complete, synced and indexed */
  partMarker: 0x4d,
  /** suffix: first token of a part; value: what a start must know about it while its segment is not full */
  segmentPart: 0x51,
  /** suffix: first token of a sealed segment; value: what its file should hold. Local to the node, so it is neither sent nor backed up */
  manifest: 0x49,
  /** the whole key; value: how far the scrub is. With the suffix 1: the folders that were named for repairs */
  scrub: 0x4a,
  checkpoint: 0x43,
  /** kind and context id; value: name of a deleted context whose remains are still to be erased */
  erasure: 0x45,
  /** the whole key; value: identity of the log that the state comes from */
  log: 0x4c
} as const

export const AGGREGATE_ID_BYTES_MAX = 0xffff
/** Length of kind and key space, with which every key of a context begins. */
export const BUCKET_BYTES = 5

const OTHER_SPACE = 0x8000_0000

/** The key space of a new context. Ids of contexts are below 2^31. */
export function firstKeySpace(contextId: number): number {
  assert(contextId < OTHER_SPACE, 'ids of contexts are below 2^31')
  return contextId
}

export function otherKeySpace(keySpace: number): number {
  return keySpace < OTHER_SPACE ? keySpace + OTHER_SPACE : keySpace - OTHER_SPACE
}

export function contextBucket(kind: number, keySpace: number): Buffer {
  const key = Buffer.allocUnsafe(BUCKET_BYTES)
  key.writeUInt8(kind, 0)
  key.writeUInt32BE(keySpace, 1)
  return key
}

/** Bucket of one aggregate. The length before the id separates it from longer ids that begin with it. */
export function aggregateBucket(kind: number, keySpace: number, aggregateId: string): Buffer {
  const length = Buffer.byteLength(aggregateId, 'utf8')
  const key = Buffer.allocUnsafe(7 + length)
  key.writeUInt8(kind, 0)
  key.writeUInt32BE(keySpace, 1)
  key.writeUInt16BE(length, 5)
  key.write(aggregateId, 7, 'utf8')
  return key
}

/** Encodes a number as eight bytes that sort in numeric order. */
export function encodeOrdered(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeUInt32BE(Math.floor(value / 0x1_0000_0000), 0)
  bytes.writeUInt32BE(value % 0x1_0000_0000, 4)
  return bytes
}

export function decodeOrdered(bytes: Buffer, offset = 0): number {
  return bytes.readUInt32BE(offset) * 0x1_0000_0000 + bytes.readUInt32BE(offset + 4)
}

/** The smallest key above every key that begins with `prefix`. */
export function prefixEnd(prefix: Buffer): Buffer {
  const end = Buffer.from(prefix)
  for (let i = end.length - 1; i >= 0; i--) {
    if (end[i] !== 0xff) {
      end[i]! += 1
      return end.subarray(0, i + 1)
    }
  }
  throw new Error('a key prefix has a byte below 0xff')
}
