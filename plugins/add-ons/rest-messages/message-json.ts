import { randomUUID } from 'node:crypto'
import { type Infer, Protobuf, rpcs } from '../../../src/plugin-api.js'
import { encode, REST_CLIENT } from './calls.js'
import type { CommandJson, EventJson, MessageJson, QueryJson } from './schemas.js'

/** A message parsed by `parseLossless`. The numbers in its metadata are text, because `JSON.parse` would round large integers. */
export interface LosslessMessage {
  readonly metaData?: Readonly<Record<string, string>>
}

type SerializedObject = ReturnType<typeof Protobuf.readPayload>
type TypedValue = Protobuf.TypedValue

const { ENTRIES_MAX, encodeTypedMap, LastFields, readEventContent, readPayload, readTypedMap } = Protobuf
/** Values of the enum in common.proto. */
const ProcessingKey = { ROUTING_KEY: 0, PRIORITY: 1, TIMEOUT: 2, NR_OF_RESULTS: 3 } as const
/** Field numbers of `meta_data`. Use `event` for events, and `message` for commands, queries and their responses. */
const META_DATA = { event: 7, message: 5 }
/** Protobuf tags that `CommandResponse` and `QueryResponse` share. Their generated codecs would copy the payload. */
const ResponseTag = { id: 10, errorCode: 18, error: 26, payload: 34, requestId: 58 } as const
const QUERY_TIMEOUT_MS = 15_000

/** Matches a string or a number in valid JSON. */
const STRING_OR_NUMBER = /("[^"\\]*(?:\\.[^"\\]*)*")|(-?\d[\d.eE+-]*)/g

/** Reparses a validated body so that each number becomes its source text. This copies the body twice, so it happens only on first use. */
export function parseLossless<Body = LosslessMessage>(text: string): () => Body {
  const quote = (_: string, string?: string, number?: string) => string ?? `"${number}"`
  let body: Body | undefined
  return () => (body ??= JSON.parse(text.replace(STRING_OR_NUMBER, quote)) as Body)
}

/** Clamps to the safe integer range, because clients send `Long.MAX_VALUE` to mean "no limit". */
export function clampInteger(value: number): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value))
}

/** Encodes a validated JSON event as an `Event` message. Numbers in the metadata come from `exact`, and `nowMs` is the default timestamp. */
export function encodeEvent(
  json: Infer<typeof EventJson>,
  exact: () => LosslessMessage,
  nowMs: number
): Buffer {
  const event = encode(rpcs.EventStore.AppendEvent, {
    ...commonFields(json, nowMs),
    aggregateIdentifier: json.aggregateIdentifier ?? '',
    aggregateSequenceNumber: clampInteger(json.aggregateSequenceNumber ?? 0),
    aggregateType: json.aggregateType ?? '',
    snapshot: false
  })
  return withMetaData(event, META_DATA.event, json, exact)
}

/** Like `encodeEvent`, for a `Command` message. */
export function encodeCommand(
  json: Infer<typeof CommandJson>,
  exact: () => LosslessMessage,
  nowMs: number
): Buffer {
  const command = encode(rpcs.CommandService.Dispatch, {
    ...commonFields(json, nowMs),
    ...REST_CLIENT,
    name: json.name,
    processingInstructions: [instruction(ProcessingKey.ROUTING_KEY, json.routingKey)]
  })
  return withMetaData(command, META_DATA.message, json, exact)
}

/** Like `encodeEvent`, for a `QueryRequest` message. */
export function encodeQuery(
  json: Infer<typeof QueryJson>,
  exact: () => LosslessMessage,
  nowMs: number
): Buffer {
  const query = encode(rpcs.QueryService.Query, {
    ...commonFields(json, nowMs),
    ...REST_CLIENT,
    query: json.query,
    responseType: serializedObject(json.responseType),
    processingInstructions: [
      instruction(ProcessingKey.NR_OF_RESULTS, clampInteger(json.nrOfResults ?? -1)),
      instruction(ProcessingKey.TIMEOUT, clampInteger(json.timeout ?? QUERY_TIMEOUT_MS)),
      instruction(ProcessingKey.PRIORITY, clampInteger(json.priority ?? 0))
    ]
  })
  return withMetaData(query, META_DATA.message, json, exact)
}

/** Converts an encoded `Event` to the input of `jsonChunks`. */
export function eventJson(bytes: Buffer): object {
  const { event, metaData } = readEventContent(bytes)
  return {
    messageIdentifier: event.messageIdentifier,
    aggregateIdentifier: event.aggregateIdentifier,
    aggregateSequenceNumber: event.aggregateSequenceNumber,
    aggregateType: event.aggregateType,
    payload: payloadJson(event.payload),
    timestamp: event.timestamp,
    metaData: Object.fromEntries(metaData(ENTRIES_MAX))
  }
}

/** Converts an encoded `CommandResponse` or `QueryResponse` to the input of `jsonChunks`. */
export function responseJson(bytes: Buffer): object {
  const fields = new LastFields(bytes)
  const error = fields.has(ResponseTag.error) ? decodeError(fields.message(ResponseTag.error)) : undefined
  const payload = fields.has(ResponseTag.payload)
    ? readPayload(fields.message(ResponseTag.payload))
    : undefined
  return {
    messageIdentifier: fields.text(ResponseTag.id),
    requestIdentifier: fields.text(ResponseTag.requestId),
    errorCode: fields.text(ResponseTag.errorCode),
    errorMessage:
      error === undefined
        ? null
        : { location: error.location, message: error.message, details: error.details },
    payload: payloadJson(payload),
    metaData: Object.fromEntries(readTypedMap(bytes, META_DATA.message))
  }
}

/** The public API has codecs only for the messages of rpcs, so this decodes a response that has nothing but the error. */
function decodeError(error: Buffer) {
  return rpcs.CommandService.Dispatch.response.decode(Protobuf.wrapMessage(ResponseTag.error >>> 3, error))
    .errorMessage
}

function commonFields({ messageIdentifier, timestamp, payload }: MessageJson, nowMs: number) {
  return {
    messageIdentifier: messageIdentifier || randomUUID(),
    timestamp: clampInteger(timestamp ?? nowMs),
    payload: serializedObject(payload),
    metaData: {}
  }
}

function withMetaData(
  message: Buffer,
  field: number,
  json: MessageJson,
  exact: () => LosslessMessage
): Buffer {
  const metaData = (json.metaData ?? {}) as Record<string, TypedValue>
  const scalars: [string, TypedValue][] = []
  for (const key of Object.keys(metaData)) {
    const value = metaData[key] as TypedValue
    if (typeof value === 'number') scalars.push([key, exactNumber(exact().metaData![key]!)])
    else if (typeof value !== 'object') scalars.push([key, value])
  }
  return Buffer.concat([message, encodeTypedMap(field, scalars)])
}

/** An integer of up to 64 bits becomes a `bigint`, and any other number a double. */
function exactNumber(text: string): bigint | number {
  const integer = /^-?\d{1,19}$/.test(text) ? BigInt(text) : undefined
  return integer !== undefined && BigInt.asIntN(64, integer) === integer ? integer : Number(text)
}

function serializedObject(json: MessageJson['payload']): SerializedObject | undefined {
  return json && { type: json.type ?? '', revision: json.revision ?? '', data: Buffer.from(json.data ?? '') }
}

function payloadJson(payload: SerializedObject | undefined) {
  return payload === undefined ? null : { type: payload.type, data: payload.data, revision: payload.revision }
}

function instruction(key: (typeof ProcessingKey)[keyof typeof ProcessingKey], value: string | number) {
  const data =
    typeof value === 'string'
      ? ({ $case: 'textValue', value } as const)
      : ({ $case: 'numberValue', value } as const)
  return { key, value: { data } }
}
