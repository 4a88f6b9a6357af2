import type { Tombstone } from './tombstones.js'

/** From this feature version on, every member knows the entries from `seal` on. */
export const DELETION_FEATURE_VERSION = 4

export const RetentionEntry = {
  /** Body: `u64 token`. Primaries may offload the segments before it. */
  expireBefore: 20,
  /** Body: `u64 token`. A deletion without tombstones, which only leaders of release 0.3.0 propose. */
  deleteBefore: 21,
  /** No body. Seals the active segment on every replica, unless it is empty. */
  seal: 22,
  /** Body: `u48 token, u48 atMs, u8 isSeal`. */
  timeMark: 23,
  /** Body: `u48 from, u48 to, u48 tagChanges, u48 transformations`, then for each tombstone `u8 length, key, u8 length, value`. */
  delete: 24,
  /** Body: `u8`, 1 or 0. Whether reads and conditions ignore deleted events. */
  ignoreDeleted: 25
} as const

/** All events before `token` were stored no later than `atMs`, by the clocks of a majority of the nodes. */
export interface TimeMark {
  readonly token: number
  /** Milliseconds since the epoch. */
  readonly atMs: number
}

/** Deletes the events with `from` ≤ token < `to`, and leaves tombstones in their place. */
export interface Deletion {
  readonly from: number
  readonly to: number
  /** How many tag changes and transformations the leader had applied when it began to read the events. */
  readonly tagChanges: number
  readonly transformations: number
  readonly tombstones: Iterable<Tombstone>
}

const U48_BYTES = 6
const DELETION_HEAD_BYTES = 4 * U48_BYTES

export function encodeTimeMark({ token, atMs }: TimeMark, isSeal: boolean): Buffer {
  return Buffer.concat([encodeNumbers(token, atMs), Buffer.of(Number(isSeal))])
}

export function decodeTimeMark(body: Buffer): { readonly mark: TimeMark; readonly isSeal: boolean } {
  return { mark: { token: numberAt(body, 0), atMs: numberAt(body, 1) }, isSeal: body[2 * U48_BYTES] === 1 }
}

export function encodeDeletion({ from, to, tagChanges, transformations, tombstones }: Deletion): Buffer {
  const fields = [encodeNumbers(from, to, tagChanges, transformations)]
  for (const { key, value } of tombstones)
    fields.push(Buffer.of(key.length), key, Buffer.of(value.length), value)
  return Buffer.concat(fields)
}

/** The tombstones are views of `body`, and can be iterated once. */
export function decodeDeletion(body: Buffer): Deletion {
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
