import type { Tombstone } from './tombstones.js'

/** The feature version that introduced `seal` and all later entry kinds. */
export const DELETION_FEATURE_VERSION = 4

/** The log entry kinds of the retention feature. */
export const RetentionEntry = {
  /** Body: `u64 token`. Allows primaries to offload the segments before the token. */
  expireBefore: 20,
  /** Body: `u64 token`. Deletes events without leaving tombstones. No longer proposed, but an upgraded journal may hold it. */
  deleteBefore: 21,
  /** No body. Seals the active segment on every replica, unless it is empty. */
  seal: 22,
  /** Body: `u48 token, u48 atMs, u8 isSeal`. */
  watermark: 23,
  /** Body: `u8` (1 or 0). Sets whether reads and conditions ignore deleted events. */
  ignoreDeleted: 25
} as const

/** The log entry kind of the deletion feature. */
export const DeletionEntry = {
  /** Body: `u48 from, u48 to, u48 tagChanges, u48 transformations`, then for each tombstone `u8 length, key, u8 length, value`. */
  delete: 24
} as const

/** Records that all events before `token` were stored no later than `atMs`, according to the clocks of a majority of the nodes. */
export interface TimeWatermark {
  readonly token: number
  /** Milliseconds since the epoch. */
  readonly atMs: number
}

/** One deletion step: it deletes the events with `from` ≤ token < `to` and stores their tombstones. */
export interface DeletionStep {
  readonly from: number
  readonly to: number
  /** The number of tag changes and transformations that the leader had applied when it started reading the events. */
  readonly tagChanges: number
  readonly transformations: number
  readonly tombstones: Iterable<Tombstone>
}

const U48_BYTES = 6
const DELETION_HEAD_BYTES = 4 * U48_BYTES

export function encodeWatermark({ token, atMs }: TimeWatermark, isSeal: boolean): Buffer {
  return Buffer.concat([encodeNumbers(token, atMs), Buffer.of(Number(isSeal))])
}

export function decodeWatermark(body: Buffer): { readonly mark: TimeWatermark; readonly isSeal: boolean } {
  return { mark: { token: numberAt(body, 0), atMs: numberAt(body, 1) }, isSeal: body[2 * U48_BYTES] === 1 }
}

export function encodeDeletion({ from, to, tagChanges, transformations, tombstones }: DeletionStep): Buffer {
  const fields = [encodeNumbers(from, to, tagChanges, transformations)]
  for (const { key, value } of tombstones)
    fields.push(Buffer.of(key.length), key, Buffer.of(value.length), value)
  return Buffer.concat(fields)
}

/** Decodes a `delete` entry. The tombstones are views into `body` and can be iterated only once. */
export function decodeDeletion(body: Buffer): DeletionStep {
  return {
    from: numberAt(body, 0),
    to: numberAt(body, 1),
    tagChanges: numberAt(body, 2),
    transformations: numberAt(body, 3),
    tombstones: decodeTombstones(body.subarray(DELETION_HEAD_BYTES))
  }
}

function* decodeTombstones(bytes: Buffer): Generator<Tombstone> {
  let at = 0
  const field = () => {
    const start = at + 1
    at = start + bytes.readUInt8(at)
    return bytes.subarray(start, at)
  }
  while (at < bytes.length) yield { key: field(), value: field() }
}

function encodeNumbers(...numbers: number[]): Buffer {
  const bytes = Buffer.allocUnsafe(numbers.length * U48_BYTES)
  for (const [i, number] of numbers.entries()) bytes.writeUIntBE(number, i * U48_BYTES, U48_BYTES)
  return bytes
}

function numberAt(body: Buffer, index: number): number {
  return body.readUIntBE(index * U48_BYTES, U48_BYTES)
}
