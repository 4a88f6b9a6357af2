import { isUtf8 } from 'node:buffer'
import { FieldReader, readEmbeddedMessage, readRepeated } from './scan/field-reader.js'
import { formatJavaDouble } from './scan/java-double.js'
import { encodeInt64Fields, wrapMessage } from './scan/splice.js'
import { readTypedMap, type TypedValue } from './scan/typed-values.js'

/** Field numbers of `Event` (event.proto), `SerializedObject` (common.proto), and `Event` and `TaggedEvent` (dcb.proto). */
const Classic = {
  id: 1,
  aggregateId: 2,
  sequence: 3,
  type: 4,
  timestamp: 5,
  payload: 6,
  metaData: 7
} as const
const Payload = { type: 1, revision: 2, data: 3 } as const
const Dcb = { id: 1, timestamp: 2, name: 3, version: 4, payload: 5, metaData: 6 } as const
const Tagged = { event: 1, tag: 2 } as const
/** Field numbers of a `Tag`. A protobuf map entry uses the same numbers. */
const Pair = { key: 1, value: 2 } as const
const TEXT_VALUE = 1

/** Replaces an empty event version, which Axon Framework 5 cannot handle (AxonFramework#4625). This is the framework's own default. */
const DEFAULT_VERSION = Buffer.from('0.0.1')
const EMPTY: Buffer = Buffer.alloc(0)

/** The type and identifier of an aggregate, as UTF-8 bytes. */
export interface AggregateKey {
  readonly type: Buffer
  readonly id: Buffer
}

/** Converts a classic `Event` (event.proto) to a DCB `Event` (dcb.proto). Metadata values become strings; null values are omitted. */
export function toDcbEvent(event: Buffer): Buffer {
  const payload = readEmbeddedMessage(event, Classic.payload) ?? EMPTY
  const revision = lastValue(payload, Payload.revision)
  const metaData = [...readTypedMap(event, Classic.metaData)].filter(([, value]) => value !== null)
  return Buffer.concat([
    wrapMessage(Dcb.id, lastValue(event, Classic.id)),
    encodeInt64Fields([lastNumber(event, Classic.timestamp)], Dcb.timestamp),
    wrapMessage(Dcb.name, lastValue(payload, Payload.type)),
    wrapMessage(Dcb.version, revision.length > 0 ? revision : DEFAULT_VERSION),
    wrapMessage(Dcb.payload, lastValue(payload, Payload.data)),
    ...metaData.map(([key, value]) =>
      wrapMessage(Dcb.metaData, encodeKeyValuePair(Buffer.from(key), encodeAsString(value)))
    )
  ])
}

/**
 * Converts a `TaggedEvent` to a classic `Event` (event.proto). Unless `aggregate` is given, it is derived from the tag that sorts first in
 * byte order. A capitalized key, such as a class name, therefore takes precedence over a lowercase one.
 */
export function toClassicEvent(
  tagged: Buffer,
  sequenceNumber: number,
  aggregate = deriveAggregateKey(tagged)
): Buffer {
  const event = readEmbeddedMessage(tagged, Tagged.event) ?? EMPTY
  const payload = Buffer.concat([
    wrapMessage(Payload.type, lastValue(event, Dcb.name)),
    wrapMessage(Payload.revision, lastValue(event, Dcb.version)),
    wrapMessage(Payload.data, lastValue(event, Dcb.payload))
  ])
  return Buffer.concat([
    wrapMessage(Classic.id, lastValue(event, Dcb.id)),
    aggregate === undefined ? EMPTY : encodeAggregateFields(aggregate, sequenceNumber),
    encodeInt64Fields([lastNumber(event, Dcb.timestamp)], Classic.timestamp),
    wrapMessage(Classic.payload, payload),
    ...readRepeated(event, Dcb.metaData).map(entry =>
      wrapMessage(
        Classic.metaData,
        encodeKeyValuePair(lastValue(entry, Pair.key), wrapMessage(TEXT_VALUE, lastValue(entry, Pair.value)))
      )
    )
  ])
}

/** Encodes the aggregate fields of a classic `Event`. Appending the result to an encoded event overrides that event's aggregate. */
export function encodeAggregateFields({ type, id }: AggregateKey, sequenceNumber: number): Buffer {
  return Buffer.concat([
    wrapMessage(Classic.aggregateId, id),
    encodeInt64Fields([sequenceNumber], Classic.sequence),
    wrapMessage(Classic.type, type)
  ])
}

/** Returns the aggregate of an encoded classic `Event`, or undefined if it has none. */
export function readAggregateKey(event: Buffer): AggregateKey | undefined {
  const type = lastValue(event, Classic.type)
  return type.length === 0 ? undefined : { type, id: lastValue(event, Classic.aggregateId) }
}

/** Returns the payload type of an encoded classic `Event`, as UTF-8 bytes. */
export function readPayloadType(event: Buffer): Buffer {
  return lastValue(readEmbeddedMessage(event, Classic.payload) ?? EMPTY, Payload.type)
}

/** Encodes a `Tag` or a protobuf map entry. */
export function encodeKeyValuePair(key: Buffer, value: Buffer): Buffer {
  return Buffer.concat([wrapMessage(Pair.key, key), wrapMessage(Pair.value, value)])
}

/** Returns whether a tag key can serve as an aggregate type, which must be non-empty, valid UTF-8. */
export function isValidAggregateType(key: Buffer): boolean {
  return key.length > 0 && isUtf8(key)
}

/** Derives the aggregate of a `TaggedEvent` from its first tag in byte order, ignoring invalid UTF-8. Undefined if no tag qualifies. */
export function deriveAggregateKey(tagged: Buffer): AggregateKey | undefined {
  return readRepeated(tagged, Tagged.tag)
    .map(tag => ({ type: lastValue(tag, Pair.key), id: lastValue(tag, Pair.value) }))
    .filter(({ type, id }) => isValidAggregateType(type) && isUtf8(id))
    .sort((a, b) => a.type.compare(b.type) || a.id.compare(b.id))[0]
}

function lastValue(message: Buffer, field: number): Buffer {
  return readRepeated(message, field).at(-1) ?? EMPTY
}

function lastNumber(message: Buffer, field: number): number {
  const reader = new FieldReader(message)
  let value = 0
  while (reader.find(field << 3)) value = reader.int64()
  return value
}

function encodeAsString(value: TypedValue): Buffer {
  return Buffer.from(typeof value === 'number' ? formatJavaDouble(value) : String(value))
}
