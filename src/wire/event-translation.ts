import { isUtf8 } from 'node:buffer'
import { readEmbeddedMessage } from './scan/field-reader.js'
import { FieldWriter, fieldBytes } from './scan/field-writer.js'
import { formatJavaDouble } from './scan/java-double.js'
import { LastFields } from './scan/last-fields.js'
import { ENTRY_TAGS, MapEntries } from './scan/map-entries.js'
import { VALUE_TAGS } from './scan/meta-data-scan.js'
import { wrapMessage } from './scan/splice.js'
import { OMITTED_ENTRIES_KEY, TypedValueReader } from './scan/typed-values.js'
import { isText } from './scan/validation.js'

/** Protobuf tags of `Event` (event.proto), `SerializedObject` (common.proto), and `Event` and `TaggedEvent` (dcb.proto). */
export const ClassicTag = {
  id: 10,
  aggregateId: 18,
  sequence: 24,
  type: 34,
  timestamp: 40,
  payload: 50,
  metaData: 58
} as const
export const PayloadTag = { type: 10, revision: 18, data: 26 } as const
export const DcbTag = { id: 10, timestamp: 16, name: 26, version: 34, payload: 42, metaData: 50 } as const
export const TaggedTag = { event: 10, tag: 18 } as const

/** Replaces an empty event version, which Axon Framework 5 cannot handle (AxonFramework#4625). This is the framework's own default. */
const DEFAULT_VERSION = Buffer.from('0.0.1')
const EMPTY: Buffer = Buffer.alloc(0)
/** Capacity for the fields that a translation usually adds. */
const ADDED_BYTES = 64

/**
 * Translation omits the metadata entries beyond this number, which is twice what a new event may have. Earlier releases stored events with
 * up to a million, and translating those would hold the main thread for most of a second on every read.
 */
const TRANSLATED_ENTRIES_MAX = 20_000
const OMITTED_KEY = Buffer.from(OMITTED_ENTRIES_KEY)

/** The type and identifier of an aggregate, as UTF-8 bytes. */
export interface AggregateKey {
  readonly type: Buffer
  readonly id: Buffer
}

/** Converts a classic `Event` (event.proto) to a DCB `Event` (dcb.proto). Metadata values become strings; null values are omitted. */
export function toDcbEvent(event: Buffer, { keepsEmptyVersion = false } = {}): Buffer {
  const fields = new LastFields(event)
  const payload = new LastFields(fields.message(ClassicTag.payload))
  const revision = payload.bytes(PayloadTag.revision)
  const writer = new FieldWriter(event.length + ADDED_BYTES)
  writer.field(DcbTag.id, fields.bytes(ClassicTag.id))
  writer.head(DcbTag.timestamp, fields.int64(ClassicTag.timestamp))
  writer.field(DcbTag.name, payload.bytes(PayloadTag.type))
  writer.field(DcbTag.version, revision.length > 0 || keepsEmptyVersion ? revision : DEFAULT_VERSION)
  writer.field(DcbTag.payload, payload.bytes(PayloadTag.data))
  if (fields.has(ClassicTag.metaData)) writeMetaDataAsText(event, writer)
  return writer.finish()
}

function writeMetaDataAsText(event: Buffer, writer: FieldWriter): void {
  const entries = new MapEntries(event, ClassicTag.metaData)
  const value = new TypedValueReader(event)
  const writeKey = (valueBytes: number): void => {
    writer.head(DcbTag.metaData, fieldBytes(entries.keyEnd - entries.keyStart) + fieldBytes(valueBytes))
    writer.field(ENTRY_TAGS.key, event, entries.keyStart, entries.keyEnd)
  }
  for (let count = 0; count < TRANSLATED_ENTRIES_MAX; count++) {
    if (!entries.next()) return
    const tag = value.scan(entries.valueStart, entries.valueEnd)
    if (tag === 0) continue
    if (tag === VALUE_TAGS.text || (tag === VALUE_TAGS.bytes && value.isText)) {
      writeKey(value.end - value.start)
      writer.field(ENTRY_TAGS.value, event, value.start, value.end)
    } else if (tag === VALUE_TAGS.bytes) {
      const text = Buffer.from(event.toString('utf8', value.start, value.end))
      writeKey(text.length)
      writer.field(ENTRY_TAGS.value, text)
    } else {
      const text = tag === VALUE_TAGS.double ? formatJavaDouble(value.read() as number) : value.scalarText()
      writeKey(text.length)
      writer.ascii(ENTRY_TAGS.value, text)
    }
  }
  const omitted = entries.skipRest()
  if (omitted > 0) writer.field(DcbTag.metaData, encodeKeyValuePair(OMITTED_KEY, Buffer.from(`${omitted}`)))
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
  const event = readEmbeddedMessage(tagged, TaggedTag.event >>> 3) ?? EMPTY
  const aggregateBytes = aggregate === undefined ? 0 : aggregate.id.length + aggregate.type.length
  const writer = new FieldWriter(event.length + aggregateBytes + ADDED_BYTES)
  const fields = new LastFields(event)
  fields.copy(DcbTag.id, writer, ClassicTag.id)
  if (aggregate !== undefined) writeAggregateFields(aggregate, sequenceNumber, writer)
  writer.head(ClassicTag.timestamp, fields.int64(DcbTag.timestamp))
  writer.head(
    ClassicTag.payload,
    fieldBytes(fields.length(DcbTag.name)) +
      fieldBytes(fields.length(DcbTag.version)) +
      fieldBytes(fields.length(DcbTag.payload))
  )
  fields.copy(DcbTag.name, writer, PayloadTag.type)
  fields.copy(DcbTag.version, writer, PayloadTag.revision)
  fields.copy(DcbTag.payload, writer, PayloadTag.data)
  if (fields.has(DcbTag.metaData)) writeMetaDataAsValues(event, writer)
  return writer.finish()
}

function writeMetaDataAsValues(event: Buffer, writer: FieldWriter): void {
  const entries = new MapEntries(event, DcbTag.metaData)
  for (let count = 0; count < TRANSLATED_ENTRIES_MAX; count++) {
    if (!entries.next()) return
    const { keyStart, keyEnd, valueStart, valueEnd } = entries
    const valueBytes = fieldBytes(valueEnd - valueStart)
    writer.head(ClassicTag.metaData, fieldBytes(keyEnd - keyStart) + fieldBytes(valueBytes))
    writer.field(ENTRY_TAGS.key, event, keyStart, keyEnd)
    writer.head(ENTRY_TAGS.value, valueBytes)
    writer.field(VALUE_TAGS.text, event, valueStart, valueEnd)
  }
  const omitted = entries.skipRest()
  if (omitted === 0) return
  const value = wrapMessage(VALUE_TAGS.text >>> 3, Buffer.from(`${omitted}`))
  writer.field(ClassicTag.metaData, encodeKeyValuePair(OMITTED_KEY, value))
}

/** Encodes the aggregate fields of a classic `Event`. Appending the result to an encoded event overrides that event's aggregate. */
export function encodeAggregateFields(aggregate: AggregateKey, sequenceNumber: number): Buffer {
  const writer = new FieldWriter(aggregate.id.length + aggregate.type.length + ADDED_BYTES)
  writeAggregateFields(aggregate, sequenceNumber, writer)
  return writer.finish()
}

function writeAggregateFields({ type, id }: AggregateKey, sequenceNumber: number, writer: FieldWriter): void {
  writer.field(ClassicTag.aggregateId, id)
  writer.head(ClassicTag.sequence, sequenceNumber)
  writer.field(ClassicTag.type, type)
}

/** Returns the aggregate of an encoded classic `Event`, or undefined if it has none. */
export function readAggregateKey(event: Buffer): AggregateKey | undefined {
  const fields = new LastFields(event)
  const type = fields.bytes(ClassicTag.type)
  return type.length === 0 ? undefined : { type, id: fields.bytes(ClassicTag.aggregateId) }
}

/** Returns the payload type of an encoded classic `Event`, as UTF-8 bytes. */
export function readPayloadType(event: Buffer): Buffer {
  return new LastFields(readEmbeddedMessage(event, ClassicTag.payload >>> 3) ?? EMPTY).bytes(PayloadTag.type)
}

/** Encodes a `Tag` or a protobuf map entry. */
export function encodeKeyValuePair(key: Buffer, value: Buffer): Buffer {
  const writer = new FieldWriter(fieldBytes(key.length) + fieldBytes(value.length))
  writer.field(ENTRY_TAGS.key, key)
  writer.field(ENTRY_TAGS.value, value)
  return writer.finish()
}

/** Returns whether a tag key can serve as an aggregate type, which must be non-empty, valid UTF-8. */
export function isValidAggregateType(key: Buffer): boolean {
  return key.length > 0 && isUtf8(key)
}

/** Returns the aggregates that the tags of a `TaggedEvent` or an `AddTagsRequest` can identify. Tags with invalid UTF-8 identify none. */
export function taggedAggregateKeys(tagged: Buffer): AggregateKey[] {
  const keys: AggregateKey[] = []
  for (const tags = new MapEntries(tagged, TaggedTag.tag); tags.next();)
    if (canIdentifyAggregate(tagged, tags)) keys.push(aggregateKeyAt(tagged, tags))
  return keys
}

/**
 * Derives the aggregate of a `TaggedEvent` from its first tag in byte order, ignoring invalid UTF-8. Undefined if no tag qualifies. A replay
 * calls this for every event, so the other tags are only compared in place.
 */
export function deriveAggregateKey(tagged: Buffer): AggregateKey | undefined {
  let first: AggregateKey | undefined
  for (const tags = new MapEntries(tagged, TaggedTag.tag); tags.next();) {
    const order =
      first === undefined
        ? -1
        : compareRange(tagged, tags.keyStart, tags.keyEnd, first.type) ||
          compareRange(tagged, tags.valueStart, tags.valueEnd, first.id)
    if (order < 0 && canIdentifyAggregate(tagged, tags)) first = aggregateKeyAt(tagged, tags)
  }
  return first
}

/** Returns whether the current tag has a key, and is valid UTF-8. */
export function canIdentifyAggregate(
  tagged: Buffer,
  { keyStart, keyEnd, valueStart, valueEnd }: MapEntries
): boolean {
  return keyEnd > keyStart && isText(tagged, keyStart, keyEnd) && isText(tagged, valueStart, valueEnd)
}

function aggregateKeyAt(
  tagged: Buffer,
  { keyStart, keyEnd, valueStart, valueEnd }: MapEntries
): AggregateKey {
  return { type: tagged.subarray(keyStart, keyEnd), id: tagged.subarray(valueStart, valueEnd) }
}

/** Like `Buffer.compare` for `bytes[start, end)`, without a native call if the first bytes differ. */
function compareRange(bytes: Buffer, start: number, end: number, other: Buffer): number {
  return (
    (start < end && other.length > 0 && bytes[start]! - other[0]!) ||
    bytes.compare(other, 0, other.length, start, end)
  )
}
