import { createHash } from 'node:crypto'
import { entryBody } from '../../core/entry.js'

/** The log entry kinds for DCB snapshots. Body: the hash of the key, a sequence, and the snapshot if one is being added. */
export const KeyedSnapshotEntry = {
  add: 10,
  /** Adds a snapshot and deletes those with a lower sequence. */
  addAndPrune: 11,
  /** Deletes the snapshots with a lower sequence. */
  delete: 12
} as const

export const SEQUENCE_BYTES = 8
const ID_BYTES = 32
const SIGN = 2n ** 63n

/** Returns the SHA-256 of a snapshot key. Keys can be of any length, so the state stores this hash as their id. */
export function hashSnapshotKey(key: Buffer): Buffer {
  return createHash('sha256').update(key).digest()
}

/** Encodes any int64 as bytes that sort in numeric order. */
export function encodeSequence(sequence: bigint): Buffer {
  const bytes = Buffer.allocUnsafe(SEQUENCE_BYTES)
  bytes.writeBigUInt64BE(sequence + SIGN)
  return bytes
}

export function decodeSequence(bytes: Buffer): bigint {
  return bytes.readBigUInt64BE() - SIGN
}

export function decodeSnapshotEntry(entry: Buffer): { id: Buffer; sequence: bigint; snapshot: Buffer } {
  const body = entryBody(entry)
  return {
    id: body.subarray(0, ID_BYTES),
    sequence: decodeSequence(body.subarray(ID_BYTES)),
    snapshot: body.subarray(ID_BYTES + SEQUENCE_BYTES)
  }
}
