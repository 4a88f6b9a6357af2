import { Type } from '../../../src/api/index.js'

/** Text if the bytes are valid UTF-8, and otherwise base64. Only a source that is no file has a buffer. */
export type BytesJson = string | { readonly base64: string } | Buffer

export interface PayloadJson {
  readonly type?: string
  readonly revision?: string
  readonly data?: BytesJson
}

export type MetadataValueJson =
  | string
  | boolean
  | number
  | null
  | { readonly integer: string }
  | { readonly double: number | string }
  | { readonly bytes: PayloadJson }

interface CommonJson {
  readonly token?: number
  readonly id?: string
  readonly timestamp?: number
  readonly tags?: readonly { readonly key: BytesJson; readonly value: BytesJson }[]
  readonly encrypted?: readonly string[]
}

export interface AggregateEventJson extends CommonJson {
  readonly aggregate?: { readonly type: string; readonly id: string; readonly sequence: number }
  readonly payload?: PayloadJson
  readonly metadata?: Readonly<Record<string, MetadataValueJson>>
}

export interface DcbEventJson extends CommonJson {
  readonly name: string
  readonly version?: string
  readonly data?: BytesJson
  readonly metadata?: Readonly<Record<string, string>>
}

/** An event that the other forms cannot express, for example because it has unknown fields. */
export interface EncodedEventJson extends Pick<CommonJson, 'token' | 'tags' | 'encrypted'> {
  readonly protobuf: { readonly api: 'aggregate' | 'dcb'; readonly base64: string }
}

const STRING = Type.String()
const BOUNDS = { minimum: Number.MIN_SAFE_INTEGER, maximum: Number.MAX_SAFE_INTEGER }
const INTEGER = Type.Integer(BOUNDS)

function object(properties: object, required: readonly string[] = []) {
  return { type: 'object', properties, required, additionalProperties: false }
}

const BYTES = { ...object({ base64: STRING }, ['base64']), type: ['string', 'object'] }
const PAYLOAD = object({ type: STRING, revision: STRING, data: BYTES })
const METADATA_VALUE = {
  ...object({ integer: STRING, double: { type: ['number', 'string'] }, bytes: PAYLOAD }),
  ...BOUNDS,
  type: ['string', 'boolean', 'integer', 'null', 'object'],
  minProperties: 1,
  maxProperties: 1
}
const ENVELOPE = {
  token: Type.Integer({ ...BOUNDS, minimum: 0 }),
  tags: { type: 'array', items: object({ key: BYTES, value: BYTES }, ['key', 'value']) },
  encrypted: { type: 'array', items: STRING }
}
const COMMON = { ...ENVELOPE, id: STRING, timestamp: INTEGER }

export const AGGREGATE_EVENT_SCHEMA = object(
  {
    ...COMMON,
    aggregate: object({ type: STRING, id: STRING, sequence: INTEGER }, ['type', 'id', 'sequence']),
    payload: PAYLOAD,
    metadata: { type: 'object', additionalProperties: METADATA_VALUE }
  },
  ['id', 'timestamp']
)

export const DCB_EVENT_SCHEMA = object(
  { ...COMMON, name: STRING, version: STRING, data: BYTES, metadata: Type.Dictionary(STRING) },
  ['id', 'timestamp', 'name']
)

export const ENCODED_EVENT_SCHEMA = object({
  ...ENVELOPE,
  protobuf: object({ api: Type.StringEnum(['aggregate', 'dcb']), base64: STRING }, ['api', 'base64'])
})
