import { randomUUID } from 'node:crypto'
import { parse } from 'lossless-json'
import type { Infer } from '../../src/api/index.js'
import { reasonOf } from '../../src/kernel/index.js'
import { Command, type CommandResponse } from '../../src/wire/generated/command.js'
import {
  type ProcessingInstruction,
  ProcessingKey,
  type SerializedObject
} from '../../src/wire/generated/common.js'
import { Event } from '../../src/wire/generated/event.js'
import { QueryRequest } from '../../src/wire/generated/query.js'
import {
  BadRequest,
  type Codec,
  decodeMessage,
  ENTRIES_MAX,
  encodeMessage,
  encodeTypedMap,
  readEventContent,
  readTypedMap,
  type TypedValue
} from '../../src/wire/index.js'
import { REST_CLIENT } from './methods.js'
import type { CommandJson, EventJson, MessageJson, QueryJson } from './schemas.js'

/** A message parsed by `parseLossless`. Large integers in its metadata are exact, whereas `JSON.parse` would round them. */
export interface LosslessMessage {
  readonly metaData?: object
}

/** Field numbers of `meta_data`. Use `event` for events, and `message` for commands, queries and their responses. */
const META_DATA = { event: 7, message: 5 }
const QUERY_TIMEOUT_MS = 15_000

/** Reparses a validated body so that integers of up to 64 bits become `bigint`s. Rejects duplicate keys whose values differ. */
export function parseLossless<Body = LosslessMessage>(text: string): Body {
  try {
    return parse(text, null, number => {
      const isInt64 = /^-?\d{1,19}$/.test(number) && BigInt.asIntN(64, BigInt(number)) === BigInt(number)
      return isInt64 ? BigInt(number) : Number(number)
    }) as Body
  } catch (error) {
    throw new BadRequest(`The request body is not valid JSON: ${reasonOf(error)}`)
  }
}

/** Clamps to the safe integer range, because clients send `Long.MAX_VALUE` to mean "no limit". */
export function clampInteger(value: number): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, value))
}

/** Encodes a validated JSON event as an `Event` message. The metadata comes from `exact`, and `nowMs` is the default timestamp. */
export function encodeEvent(json: Infer<typeof EventJson>, exact: LosslessMessage, nowMs: number): Buffer {
  const event = encodeMessage(Event, {
    ...commonFields(json, nowMs),
    aggregateIdentifier: json.aggregateIdentifier ?? '',
    aggregateSequenceNumber: clampInteger(json.aggregateSequenceNumber ?? 0),
    aggregateType: json.aggregateType ?? '',
    snapshot: false
  })
  return withMetaData(event, META_DATA.event, exact)
}

/** Like `encodeEvent`, for a `Command` message. */
export function encodeCommand(
  json: Infer<typeof CommandJson>,
  exact: LosslessMessage,
  nowMs: number
): Buffer {
  const command = encodeMessage(Command, {
    ...commonFields(json, nowMs),
    ...REST_CLIENT,
    name: json.name,
    processingInstructions: [instruction(ProcessingKey.ROUTING_KEY, json.routingKey)]
  })
  return withMetaData(command, META_DATA.message, exact)
}

/** Like `encodeEvent`, for a `QueryRequest` message. */
export function encodeQuery(json: Infer<typeof QueryJson>, exact: LosslessMessage, nowMs: number): Buffer {
  const query = encodeMessage(QueryRequest, {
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
  return withMetaData(query, META_DATA.message, exact)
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
export function responseJson(codec: Codec<CommandResponse>, bytes: Buffer): object {
  const {
    messageIdentifier,
    requestIdentifier,
    errorCode,
    errorMessage: error,
    payload
  } = decodeMessage(codec, bytes)
  return {
    messageIdentifier,
    requestIdentifier,
    errorCode,
    errorMessage:
      error === undefined
        ? null
        : { location: error.location, message: error.message, details: error.details },
    payload: payloadJson(payload),
    metaData: Object.fromEntries(readTypedMap(bytes, META_DATA.message))
  }
}

function commonFields({ messageIdentifier, timestamp, payload }: MessageJson, nowMs: number) {
  return {
    messageIdentifier: messageIdentifier || randomUUID(),
    timestamp: clampInteger(timestamp ?? nowMs),
    payload: serializedObject(payload),
    metaData: {}
  }
}

function withMetaData(message: Buffer, field: number, { metaData }: LosslessMessage): Buffer {
  const scalars = Object.entries<TypedValue>({ ...metaData }).filter(([, value]) => typeof value !== 'object')
  return Buffer.concat([message, encodeTypedMap(field, scalars)])
}

function serializedObject(json: MessageJson['payload']): SerializedObject | undefined {
  return json && { type: json.type ?? '', revision: json.revision ?? '', data: Buffer.from(json.data ?? '') }
}

function payloadJson(payload: SerializedObject | undefined) {
  return payload === undefined ? null : { type: payload.type, data: payload.data, revision: payload.revision }
}

function instruction(key: ProcessingKey, value: string | number): ProcessingInstruction {
  return {
    key,
    value: {
      data: typeof value === 'string' ? { $case: 'textValue', value } : { $case: 'numberValue', value }
    }
  }
}
