import { isUtf8 } from 'node:buffer'
import { MetaDataValue } from '../../../src/wire/generated/common.js'
import {
  ClassicTag,
  DcbTag,
  encodeKeyValuePair,
  encodeMessage,
  FieldWriter,
  findSchemaViolation,
  messageSchema,
  PayloadTag,
  VALUE_TAGS,
  validateMessage,
  wrapMessage,
  writeBigVarint
} from '../../../src/wire/index.js'
import { type LogEvent, sortTags } from './event-log.js'
import {
  AGGREGATE_EVENT_SCHEMA,
  type AggregateEventJson,
  type BytesJson,
  DCB_EVENT_SCHEMA,
  type DcbEventJson,
  ENCODED_EVENT_SCHEMA,
  type EncodedEventJson,
  type MetadataValueJson,
  type PayloadJson
} from './line-schema.js'

const MESSAGES = { aggregate: messageSchema('event.Event'), dcb: messageSchema('event.dcb.Event') }
const SPECIAL_DOUBLES = ['NaN', 'Infinity', '-Infinity', '-0']
const LONE_SURROGATE = /\p{Surrogate}/u
const EXPECTED_BYTES = 256

/** Parses what `formatLine` has written. Throws an error that says what is wrong with the line. */
export async function parseLine(
  line: Buffer
): Promise<Omit<LogEvent, 'token'> & { readonly token: number | undefined }> {
  if (!isUtf8(line)) throw new Error('it is not valid UTF-8')
  const json = parseJson(line.toString())
  const schema =
    'protobuf' in json ? ENCODED_EVENT_SCHEMA : 'name' in json ? DCB_EVENT_SCHEMA : AGGREGATE_EVENT_SCHEMA
  const violation = await findSchemaViolation(schema, json)
  if (violation !== undefined) throw new Error(`${violation.path} ${violation.problem}`)
  const api = 'protobuf' in json ? json.protobuf.api : 'name' in json ? 'dcb' : 'aggregate'
  const bytes =
    'protobuf' in json
      ? toBytes(json.protobuf)
      : 'name' in json
        ? encodeDcbEvent(json)
        : encodeAggregateEvent(json)
  validateMessage(bytes, MESSAGES[api])
  const tags = json.tags ?? (api === 'dcb' ? [] : undefined)
  return {
    token: json.token,
    api,
    bytes,
    tags: tags && sortTags(tags.map(({ key, value }) => ({ key: toBytes(key), value: toBytes(value) }))),
    ...(json.encrypted && { encrypted: json.encrypted })
  }
}

function parseJson(text: string): AggregateEventJson | DcbEventJson | EncodedEventJson {
  let json: unknown
  try {
    json = JSON.parse(text)
  } catch (error) {
    throw new Error(`it is not valid JSON (${(error as Error).message})`)
  }
  if (typeof json !== 'object' || json === null || Array.isArray(json))
    throw new Error('it is not a JSON object')
  return json
}

/** Encodes an event as protobuf libraries do: in field order, and without default values. */
export function encodeAggregateEvent({
  id,
  timestamp,
  aggregate,
  payload,
  metadata = {}
}: AggregateEventJson): Buffer {
  const writer = new FieldWriter(EXPECTED_BYTES)
  write(writer, ClassicTag.id, id)
  write(writer, ClassicTag.aggregateId, aggregate?.id)
  write(writer, ClassicTag.sequence, aggregate?.sequence)
  write(writer, ClassicTag.type, aggregate?.type)
  write(writer, ClassicTag.timestamp, timestamp)
  if (payload !== undefined) writer.field(ClassicTag.payload, encodePayload(payload))
  for (const [key, value] of Object.entries(metadata))
    writer.field(ClassicTag.metaData, encodeKeyValuePair(toBytes(key), encodeTypedValue(value)))
  return writer.finish()
}

function encodeDcbEvent({ id, timestamp, name, version, data, metadata = {} }: DcbEventJson): Buffer {
  const writer = new FieldWriter(EXPECTED_BYTES)
  write(writer, DcbTag.id, id)
  write(writer, DcbTag.timestamp, timestamp)
  write(writer, DcbTag.name, name)
  write(writer, DcbTag.version, version)
  write(writer, DcbTag.payload, data)
  for (const [key, value] of Object.entries(metadata))
    writer.field(DcbTag.metaData, encodeKeyValuePair(toBytes(key), toBytes(value)))
  return writer.finish()
}

function encodePayload({ type, revision, data }: PayloadJson): Buffer {
  const writer = new FieldWriter(EXPECTED_BYTES)
  write(writer, PayloadTag.type, type)
  write(writer, PayloadTag.revision, revision)
  write(writer, PayloadTag.data, data)
  return writer.finish()
}

function encodeTypedValue(value: MetadataValueJson): Buffer {
  if (value === null) return Buffer.alloc(0)
  if (typeof value === 'string') return wrapMessage(VALUE_TAGS.text >>> 3, toBytes(value))
  if (typeof value === 'boolean') return Buffer.of(VALUE_TAGS.boolean, Number(value))
  if (typeof value === 'number') return encodeInteger(BigInt(value))
  if ('bytes' in value) return wrapMessage(VALUE_TAGS.bytes >>> 3, encodePayload(value.bytes))
  if ('double' in value) {
    if (typeof value.double === 'string' && !SPECIAL_DOUBLES.includes(value.double))
      throw new Error(`a double must be a number, or one of the strings ${SPECIAL_DOUBLES.join(', ')}`)
    return encodeMessage(MetaDataValue, { data: { $case: 'doubleValue', value: Number(value.double) } })
  }
  if (
    !/^-?\d{1,19}$/.test(value.integer) ||
    BigInt.asIntN(64, BigInt(value.integer)) !== BigInt(value.integer)
  )
    throw new Error('an integer must be a decimal number that fits in 64 bits')
  return encodeInteger(BigInt(value.integer))
}

/** Encodes a `MetaDataValue` with a sint64, which the generated codec would round to 53 bits. */
function encodeInteger(value: bigint): Buffer {
  const bytes = Buffer.alloc(11, VALUE_TAGS.number)
  return bytes.subarray(0, writeBigVarint(bytes, (value << 1n) ^ (value >> 63n), 1))
}

function write(writer: FieldWriter, tag: number, value: BytesJson | number | undefined): void {
  if (!value) return
  if (typeof value === 'number') writer.head(tag, value)
  else writer.field(tag, toBytes(value))
}

/** Rejects what `Buffer.from` would silently alter. */
export function toBytes(json: BytesJson): Buffer {
  if (Buffer.isBuffer(json)) return json
  if (typeof json === 'string') {
    if (LONE_SURROGATE.test(json))
      throw new Error('a string has an unpaired surrogate, which UTF-8 cannot encode')
    return Buffer.from(json)
  }
  const bytes = Buffer.from(json.base64, 'base64')
  if (bytes.toString('base64') !== json.base64)
    throw new Error('a base64 value is not valid, padded base64 (RFC 4648 §4)')
  return bytes
}
