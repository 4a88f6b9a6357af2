import { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { KeyedSnapshot } from '../../../src/eventstore/index.js'
import { FieldReader } from '../../../src/wire/index.js'

/** dcb.proto: protobuf tags. All requests about snapshots have a key and up to two numbers in the same fields. */
const RequestField = { key: 10, second: 16, third: 24, snapshot: 34 } as const
const AnswerField = { key: 10, sequence: 16, snapshot: 26 } as const
const NOTHING: Buffer = Buffer.alloc(0)

export interface SnapshotRequest {
  readonly key: Buffer
  /** `sequence` of Add, `from_sequence` of List. */
  readonly second: bigint
  /** `prune` of Add, `to_sequence` of List and Delete. */
  readonly third: bigint
  readonly snapshot: Buffer
}

/** The generated codecs would round sequences beyond 2^53, and drop the fields of a snapshot that this version does not know. */
export function readSnapshotRequest(message: Buffer): SnapshotRequest {
  const request = { key: NOTHING, second: 0n, third: 0n, snapshot: NOTHING }
  const reader = new FieldReader(message)
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === RequestField.key) request.key = reader.view()
    else if (field === RequestField.second) request.second = reader.bigInt64()
    else if (field === RequestField.third) request.third = reader.bigInt64()
    else if (field === RequestField.snapshot) request.snapshot = reader.view()
    else reader.skip(field)
  }
  return request
}

/** A `GetLastSnapshotResponse` or `ListSnapshotsResponse`. */
export function snapshotAnswer(key: Buffer, { sequence, snapshot }: KeyedSnapshot): Buffer {
  const writer = new BinaryWriter()
  writer.uint32(AnswerField.key).bytes(key)
  writer.uint32(AnswerField.sequence).int64(sequence)
  writer.uint32(AnswerField.snapshot).bytes(snapshot)
  return Buffer.from(writer.finish())
}
