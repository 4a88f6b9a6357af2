import { FieldReader, lengthDelimitedTag, WireType } from './field-reader.js'
import { copyRange } from './field-writer.js'
import { PROCESSING_KEYS, scanProcessingInstruction } from './instruction-scan.js'
import { VALUE_TAGS } from './meta-data-scan.js'
import { varintSize, writeBigVarint, writeVarint } from './varint.js'

/** Tags of `EventWithToken` (event.proto). */
const TOKEN_TAG = 8
const EVENT_TAG = 18
/** Tags of `Event` (event.proto). */
const TIMESTAMP_TAG = 40
const SNAPSHOT_TAG = 64
/** Tag of `QueryRequest.processing_instructions` (query.proto). */
const INSTRUCTION_TAG = 58
/** Field number of `meta_data` in both `Command` (command.proto) and `QueryResponse` (query.proto). */
const META_DATA_FIELD = 5

const SNAPSHOT_TRUE = Buffer.of(SNAPSHOT_TAG, 1)
const NUMBER_FIELD_BYTES_MAX = 15

export interface InstructionId {
  /** Field number of `instruction_id` in the outer message. */
  readonly field: number
  readonly value: string
}

/** Returns the size of a message of `bytes` bytes once `wrapMessage` has wrapped it as field number `field`. */
export function wrappedSize(field: number, bytes: number): number {
  return varintSize(field << 3) + varintSize(bytes) + bytes
}

/** Wraps an encoded message as field number `field` of a new outer message, optionally with an instruction ID. */
export function wrapMessage(field: number, payload: Buffer, instructionId?: InstructionId): Buffer {
  const tag = (field << 3) | WireType.lengthDelimited
  const idSize = instructionId === undefined ? 0 : Buffer.byteLength(instructionId.value)
  const idTag = instructionId === undefined ? 0 : (instructionId.field << 3) | WireType.lengthDelimited
  const idFieldSize = idSize === 0 ? 0 : varintSize(idTag) + varintSize(idSize) + idSize
  const bytes = Buffer.allocUnsafe(wrappedSize(field, payload.length) + idFieldSize)
  let at = writeVarint(bytes, payload.length, writeVarint(bytes, tag, 0))
  bytes.set(payload, at)
  at += payload.length
  if (instructionId !== undefined && idSize > 0) {
    at = writeVarint(bytes, idSize, writeVarint(bytes, idTag, at))
    bytes.write(instructionId.value, at)
  }
  return bytes
}

/** Wraps an encoded `Event` in an `EventWithToken`. */
export function eventWithToken(token: number, event: Buffer): Buffer {
  const tokenSize = token === 0 ? 0 : 1 + varintSize(token)
  const bytes = Buffer.allocUnsafe(tokenSize + 1 + varintSize(event.length) + event.length)
  let at = 0
  if (token !== 0) {
    bytes[at++] = TOKEN_TAG
    at = writeVarint(bytes, token, at)
  }
  bytes[at++] = EVENT_TAG
  at = writeVarint(bytes, event.length, at)
  event.copy(bytes, at)
  return bytes
}

/** Returns a copy of an encoded `Event` with `snapshot` set to true. */
export function withSnapshotFlag(event: Buffer): Buffer {
  return replaceFields(event, tag => tag === SNAPSHOT_TAG, SNAPSHOT_TRUE)
}

/** Returns a copy of an encoded `Event` with its timestamp replaced. */
export function withTimestamp(event: Buffer, timestampMs: number): Buffer {
  return withInt64(event, TIMESTAMP_TAG, timestampMs)
}

/** Returns a copy of the message in which the int64 field `fieldTag` is set to `value`. */
export function withInt64(message: Buffer, fieldTag: number, value: number): Buffer {
  return replaceFields(message, tag => tag === fieldTag, encodeInt64Fields([value], fieldTag >>> 3))
}

/** Encodes the values as int64 fields with consecutive field numbers. Zeros are written too, or a `oneof` member would appear unset. */
export function encodeInt64Fields(values: readonly number[], firstField = 1): Buffer {
  const bytes = Buffer.allocUnsafe(values.length * NUMBER_FIELD_BYTES_MAX)
  let at = 0
  for (let i = 0; i < values.length; i++)
    at = writeVarint(bytes, values[i]!, writeVarint(bytes, (firstField + i) << 3, at))
  return bytes.subarray(0, at)
}

/** Returns a copy of the message with `embedded` as the only value of field number `field`. */
export function withEmbeddedMessage(message: Buffer, field: number, embedded: Buffer): Buffer {
  const target = copyWithout(message, tag => tag >>> 3 === field, wrappedSize(field, embedded.length))
  const at = target.length - wrappedSize(field, embedded.length)
  target.set(
    embedded,
    writeVarint(target, embedded.length, writeVarint(target, lengthDelimitedTag(field), at))
  )
  return target
}

/** Returns a copy of a `Command` or a `QueryResponse` with one more metadata entry, which overrides any other with that key. */
export function withMetaDataText(message: Buffer, key: string, text: string): Buffer {
  const value = wrapMessage(VALUE_TAGS.text >>> 3, Buffer.from(text))
  const entry = Buffer.concat([wrapMessage(1, Buffer.from(key)), wrapMessage(2, value)])
  return Buffer.concat([message, wrapMessage(META_DATA_FIELD, entry)])
}

export interface QueryInstructionChanges {
  readonly timeoutMs?: number
  readonly serverSupportsStreaming?: boolean
}

/** Returns a copy of an encoded `QueryRequest` with the given processing instructions set. All other bytes are preserved. */
export function withProcessingInstructions(request: Buffer, changes: QueryInstructionChanges): Buffer {
  const { timeoutMs, serverSupportsStreaming } = changes
  const added: Buffer[] = []
  const replaced = new Set<number>()
  if (timeoutMs !== undefined) {
    replaced.add(PROCESSING_KEYS.timeout)
    added.push(numberInstruction(PROCESSING_KEYS.timeout, timeoutMs))
  }
  if (serverSupportsStreaming !== undefined) {
    replaced.add(PROCESSING_KEYS.serverSupportsStreaming)
    added.push(booleanInstruction(PROCESSING_KEYS.serverSupportsStreaming, serverSupportsStreaming))
  }
  const isReplaced = (tag: number, value: FieldReader): boolean =>
    tag === INSTRUCTION_TAG && replaced.has(scanProcessingInstruction(value.message()).key)
  return replaceFields(request, isReplaced, Buffer.concat(added))
}

/** Returns a copy of the message that omits the fields matched by `isReplaced` and has `added` appended. */
export function replaceFields(
  message: Buffer,
  isReplaced: (tag: number, value: FieldReader) => boolean,
  added: Buffer
): Buffer {
  const target = copyWithout(message, isReplaced, added.length)
  target.set(added, target.length - added.length)
  return target
}

/** Returns a copy of the message that omits some fields, and ends with `spareBytes` uninitialized bytes, which the caller must fill. */
function copyWithout(
  message: Buffer,
  isReplaced: (tag: number, value: FieldReader) => boolean,
  spareBytes: number
): Buffer {
  const target = Buffer.allocUnsafe(message.length + spareBytes)
  const reader = new FieldReader(message)
  const value = new FieldReader(message)
  let at = 0
  let copyFrom = 0
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const fieldStart = reader.fieldStart
    value.position = reader.position
    reader.skip(tag)
    if (!isReplaced(tag, value)) continue
    at += copyRange(message, copyFrom, fieldStart, target, at)
    copyFrom = reader.position
  }
  at += copyRange(message, copyFrom, message.length, target, at)
  return target.subarray(0, at + spareBytes)
}

function numberInstruction(key: number, value: number): Buffer {
  const zigzag = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n)
  const field = Buffer.allocUnsafe(NUMBER_FIELD_BYTES_MAX)
  field[0] = VALUE_TAGS.number
  return instruction(key, field.subarray(0, writeBigVarint(field, zigzag, 1)))
}

function booleanInstruction(key: number, value: boolean): Buffer {
  return instruction(key, Buffer.of(VALUE_TAGS.boolean, value ? 1 : 0))
}

function instruction(key: number, value: Buffer): Buffer {
  return Buffer.concat([Buffer.of(INSTRUCTION_TAG, 4 + value.length, 8, key, 18, value.length), value])
}
