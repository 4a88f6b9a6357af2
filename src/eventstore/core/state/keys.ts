import assert from 'node:assert'
import type { KeyRange, KeyValueBatch, KeyValueStore } from '../../../storage/index.js'

/**
 * The kinds of keys that the core keeps in the state store. Features add their own kinds.
 *
 * A key consists of a bucket and a suffix, which orders the items within the bucket. A bucket consists of the kind and the key space, plus
 * the length-prefixed aggregate id for per-aggregate data. Each context has two key spaces: one holds the current state, and the other is
 * either empty or receives the incoming state of a transfer.
 */
export const KeyKind = {
  /** Bucket: one aggregate. Suffix: first token of an extent. Value: file positions of the aggregate's events in that extent. */
  aggregateRun: 0x41,
  /** Suffix: aggregate id. Value: the aggregate's highest sequence number in completed extents. */
  highestSequence: 0x48,
  /** Suffix: first token of an extent that is complete, fsynced and indexed. Value: the extent's time index. */
  extentMarker: 0x4d,
  /** Suffix: first token of an extent. Value: its metadata, so that recovery need not rescan it. Used only for the active segment. */
  extent: 0x51,
  /** Suffix: first token of a sealed segment. Value: the expected content of its file. Node-local, so it is neither sent nor backed up. */
  manifest: 0x49,
  /** Suffix: key set and offset. Value: a piece of the change log. Node-local. */
  changeLog: 0x4b,
  /** Suffix: key set. Value: the bounds and the marks of the change log, as JSON. Node-local. */
  changeLogHead: 0x47,
  /** No bucket. Without a suffix, the value is the scrub progress. With the suffix 1, it is the list of repair directories. */
  scrub: 0x4a,
  checkpoint: 0x43,
  /** Bucket: kind and context id. Value: the name of a removed context whose residue has not been erased yet. */
  erasure: 0x45,
  /** No bucket. Value: the identity of the log that the state was built from. */
  log: 0x4c
} as const

/** A write to the state store that has not been added to a batch yet. */
export type KeyChange = (batch: KeyValueBatch) => void

export const AGGREGATE_ID_BYTES_MAX = 0xffff
/** Length of the prefix (kind and key space) that every key of a context starts with. */
export const BUCKET_BYTES = 5

const ALTERNATE_SPACE_OFFSET = 0x8000_0000

/** Returns the key space of a new context. Context ids must be below 2^31. */
export function initialKeySpace(contextId: number): number {
  assert(contextId < ALTERNATE_SPACE_OFFSET, 'context ids must be below 2^31')
  return contextId
}

/** Returns the context's other key space, given either of its two. */
export function alternateKeySpace(keySpace: number): number {
  return keySpace < ALTERNATE_SPACE_OFFSET
    ? keySpace + ALTERNATE_SPACE_OFFSET
    : keySpace - ALTERNATE_SPACE_OFFSET
}

/** Returns the key prefix for one kind of key in a key space. */
export function bucketForContext(kind: number, keySpace: number): Buffer {
  const key = Buffer.allocUnsafe(BUCKET_BYTES)
  key.writeUInt8(kind, 0)
  key.writeUInt32BE(keySpace, 1)
  return key
}

/** Returns the key prefix for one aggregate. The id is length-prefixed, so that it cannot match longer ids that start with it. */
export function bucketForAggregate(kind: number, keySpace: number, aggregateId: string): Buffer {
  const length = Buffer.byteLength(aggregateId, 'utf8')
  const key = Buffer.allocUnsafe(7 + length)
  key.writeUInt8(kind, 0)
  key.writeUInt32BE(keySpace, 1)
  key.writeUInt16BE(length, 5)
  key.write(aggregateId, 7, 'utf8')
  return key
}

/** Encodes a non-negative integer as eight big-endian bytes, which sort in numeric order. */
export function encodeSortable(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeUInt32BE(Math.floor(value / 0x1_0000_0000), 0)
  bytes.writeUInt32BE(value % 0x1_0000_0000, 4)
  return bytes
}

export function decodeSortable(bytes: Buffer, offset = 0): number {
  return bytes.readUInt32BE(offset) * 0x1_0000_0000 + bytes.readUInt32BE(offset + 4)
}

/** Returns the key for a token, for the key kinds that use a token as their suffix. */
export function tokenKey(kind: number, keySpace: number, token: number): Buffer {
  return Buffer.concat([bucketForContext(kind, keySpace), encodeSortable(token)])
}

/** Returns the range of all keys of one kind in a key space, or only of those whose suffix is `fromToken` or later. */
export function bucketRange(kind: number, keySpace: number, fromToken?: number): KeyRange {
  const bucket = bucketForContext(kind, keySpace)
  return {
    gte: fromToken === undefined ? bucket : tokenKey(kind, keySpace, fromToken),
    lt: prefixEnd(bucket)
  }
}

/** Returns the smallest key that is greater than every key that starts with `prefix`. */
export function prefixEnd(prefix: Buffer): Buffer {
  const end = Buffer.from(prefix)
  for (let i = end.length - 1; i >= 0; i--) {
    if (end[i] !== 0xff) {
      end[i]! += 1
      return end.subarray(0, i + 1)
    }
  }
  throw new Error('a key prefix must contain a byte below 0xff')
}

/** Writes one key directly to the state store, outside any checkpoint. */
export function writeKey(
  store: KeyValueStore,
  key: Buffer,
  value: Buffer,
  options: { sync: boolean }
): Promise<void> {
  const batch = store.batch()
  batch.put(key, value)
  return batch.write(options)
}
