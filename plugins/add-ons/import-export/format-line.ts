import { isUtf8 } from 'node:buffer'
import { ClassicTag, DcbTag, FieldReader, PayloadTag, VALUE_TAGS } from '../../../src/wire/index.js'
import type { LogEvent } from './event-log.js'
import type {
  AggregateEventJson,
  BytesJson,
  DcbEventJson,
  MetadataValueJson,
  PayloadJson
} from './line-schema.js'

/** Protobuf tags of a map entry. */
const EntryTag = { key: 10, value: 18 } as const
const CANONICAL_NAN = 0x7ff8000000000000n

/**
 * Formats an event as one line of JSON, without the line break. Events with the same content give the same line, whatever the order of
 * their fields. Nothing is dropped: an event that JSON cannot express is written as base64.
 */
export function formatLine({ token, api, bytes, tags, encrypted }: LogEvent): string {
  let content: object
  try {
    content = (api === 'aggregate' ? readAggregateEvent : readDcbEvent)(new FieldReader(bytes))
  } catch {
    content = { protobuf: { api, base64: bytes.toString('base64') } }
  }
  const tagsJson = tags?.map(({ key, value }) => ({ key: bytesJson(key), value: bytesJson(value) }))
  return JSON.stringify({ token, ...content, tags: tagsJson, encrypted })
}

/** Throws if the event has content that the result cannot express. */
export function readAggregateEvent(reader: FieldReader): AggregateEventJson {
  let [id, timestamp] = ['', 0]
  let payload: PayloadJson | undefined
  const aggregate = { type: '', id: '', sequence: 0 }
  const entries: [string, MetadataValueJson][] = []
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === ClassicTag.id) id = reader.string()
    else if (tag === ClassicTag.aggregateId) aggregate.id = reader.string()
    else if (tag === ClassicTag.sequence) aggregate.sequence = readSafeInteger(reader)
    else if (tag === ClassicTag.type) aggregate.type = reader.string()
    else if (tag === ClassicTag.timestamp) timestamp = readSafeInteger(reader)
    else if (tag === ClassicTag.payload && payload === undefined) payload = readPayload(reader.message())
    else if (tag === ClassicTag.metaData) entries.push(readEntry(reader.message(), readTypedValue, null))
    else throw inexpressible()
  }
  const hasAggregate = aggregate.type !== '' || aggregate.id !== '' || aggregate.sequence !== 0
  return {
    id,
    timestamp,
    ...(hasAggregate && { aggregate }),
    ...(payload && { payload }),
    ...metadataJson(entries)
  }
}

function readDcbEvent(reader: FieldReader): DcbEventJson {
  const event = { id: '', timestamp: 0, name: '', version: '', data: '' as BytesJson }
  const entries: [string, string][] = []
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === DcbTag.id) event.id = reader.string()
    else if (tag === DcbTag.timestamp) event.timestamp = readSafeInteger(reader)
    else if (tag === DcbTag.name) event.name = reader.string()
    else if (tag === DcbTag.version) event.version = reader.string()
    else if (tag === DcbTag.payload) event.data = bytesJson(reader.view())
    else if (tag === DcbTag.metaData) entries.push(readEntry(reader.message(), value => value.string(), ''))
    else throw inexpressible()
  }
  return { ...event, ...metadataJson(entries) }
}

function readPayload(reader: FieldReader): PayloadJson {
  const payload = { type: '', revision: '', data: '' as BytesJson }
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === PayloadTag.type) payload.type = reader.string()
    else if (tag === PayloadTag.revision) payload.revision = reader.string()
    else if (tag === PayloadTag.data) payload.data = bytesJson(reader.view())
    else throw inexpressible()
  }
  return payload
}

function readEntry<T>(reader: FieldReader, readValue: (reader: FieldReader) => T, absent: T): [string, T] {
  let key = ''
  let value: T | undefined
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === EntryTag.key) key = reader.string()
    else if (tag === EntryTag.value && value === undefined) value = readValue(reader)
    else throw inexpressible()
  }
  return [key, value ?? absent]
}

function readTypedValue(entry: FieldReader): MetadataValueJson {
  const reader = entry.message()
  const tag = reader.next()
  let value: MetadataValueJson = null
  if (tag === VALUE_TAGS.text) value = reader.string()
  else if (tag === VALUE_TAGS.boolean) value = reader.bool()
  else if (tag === VALUE_TAGS.bytes) value = { bytes: readPayload(reader.message()) }
  else if (tag === VALUE_TAGS.double) value = { double: readDouble(reader) }
  else if (tag === VALUE_TAGS.number) {
    const integer = reader.sint64Text()
    value = Number.isSafeInteger(Number(integer)) ? Number(integer) : { integer }
  } else if (tag !== 0) throw inexpressible()
  if (reader.next() !== 0) throw inexpressible()
  return value
}

function readDouble(reader: FieldReader): number | string {
  const double = reader.double()
  if (Number.isNaN(double) && reader.buffer.readBigUInt64LE(reader.position - 8) !== CANONICAL_NAN)
    throw inexpressible()
  if (Object.is(double, -0)) return '-0'
  return Number.isFinite(double) ? double : String(double)
}

function readSafeInteger(reader: FieldReader): number {
  const value = reader.int64()
  // The reader clamps larger values.
  if (Math.abs(value) === Number.MAX_SAFE_INTEGER) throw inexpressible()
  return value
}

function metadataJson<T>(entries: [string, T][]): { metadata?: Record<string, T> } {
  if (entries.length === 0) return {}
  const metadata = Object.fromEntries(entries.sort(([one], [other]) => (one < other ? -1 : 1)))
  if (Object.keys(metadata).length < entries.length) throw inexpressible()
  return { metadata }
}

function bytesJson(bytes: Buffer): BytesJson {
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') }
}

function inexpressible(): Error {
  return new Error('JSON cannot express this event')
}
