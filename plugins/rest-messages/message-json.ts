import { randomUUID } from 'node:crypto'
import { Command, type CommandResponse } from '../../src/wire/generated/command.js'
import {
  type ProcessingInstruction,
  ProcessingKey,
  type SerializedObject
} from '../../src/wire/generated/common.js'
import { Event } from '../../src/wire/generated/event.js'
import { QueryRequest } from '../../src/wire/generated/query.js'
import {
  type Codec,
  decodeMessage,
  encodeMessage,
  encodeTypedMap,
  readTypedMap
} from '../../src/wire/index.js'
import { exactJson } from './exact-json.js'
import type { Fields } from './fields.js'
import { CLIENT } from './methods.js'

/** Number of the field `meta_data`: in an event, and in commands, queries and their responses. */
const META_DATA = { event: 7, message: 5 }
const QUERY_TIMEOUT_MS = 15_000

export function encodeEvent(json: Fields, nowMs: number): Buffer {
  const event = encodeMessage(Event, {
    ...headOf(json, nowMs),
    aggregateIdentifier: json.text('aggregateIdentifier'),
    aggregateSequenceNumber: json.integer('aggregateSequenceNumber', 0),
    aggregateType: json.text('aggregateType'),
    payload: payloadOf(json.object('payload')),
    snapshot: false
  })
  return withMetaData(event, META_DATA.event, json)
}

export function encodeCommand(json: Fields, nowMs: number): Buffer {
  const command = encodeMessage(Command, {
    ...headOf(json, nowMs),
    ...CLIENT,
    name: json.requiredText('name'),
    payload: optionalPayload(json, 'payload'),
    processingInstructions: [instruction(ProcessingKey.ROUTING_KEY, json.requiredText('routingKey'))]
  })
  return withMetaData(command, META_DATA.message, json)
}

export function encodeQuery(json: Fields, nowMs: number): Buffer {
  const query = encodeMessage(QueryRequest, {
    ...headOf(json, nowMs),
    ...CLIENT,
    query: json.requiredText('query'),
    payload: optionalPayload(json, 'payload'),
    responseType: optionalPayload(json, 'responseType'),
    processingInstructions: [
      instruction(ProcessingKey.NR_OF_RESULTS, json.integer('nrOfResults', -1)),
      instruction(ProcessingKey.TIMEOUT, json.integer('timeout', QUERY_TIMEOUT_MS)),
      instruction(ProcessingKey.PRIORITY, json.integer('priority', 0))
    ]
  })
  return withMetaData(query, META_DATA.message, json)
}

/** JSON text of an encoded `Event`. */
export function eventJson(bytes: Buffer): string {
  const event = decodeMessage(Event, bytes)
  return exactJson({
    messageIdentifier: event.messageIdentifier,
    aggregateIdentifier: event.aggregateIdentifier,
    aggregateSequenceNumber: event.aggregateSequenceNumber,
    aggregateType: event.aggregateType,
    payload: payloadJson(event.payload),
    timestamp: event.timestamp,
    metaData: Object.fromEntries(readTypedMap(bytes, META_DATA.event))
  })
}

/** JSON text of an encoded `CommandResponse` or `QueryResponse`. */
export function responseJson(codec: Codec<CommandResponse>, bytes: Buffer): string {
  const {
    messageIdentifier,
    requestIdentifier,
    errorCode,
    errorMessage: error,
    payload
  } = decodeMessage(codec, bytes)
  return exactJson({
    messageIdentifier,
    requestIdentifier,
    errorCode,
    errorMessage:
      error === undefined
        ? null
        : { location: error.location, message: error.message, details: error.details },
    payload: payloadJson(payload),
    metaData: Object.fromEntries(readTypedMap(bytes, META_DATA.message))
  })
}

function headOf(json: Fields, nowMs: number) {
  return {
    messageIdentifier: json.text('messageIdentifier') || randomUUID(),
    timestamp: json.integer('timestamp', nowMs),
    metaData: {}
  }
}

function withMetaData(message: Buffer, field: number, json: Fields): Buffer {
  return json.has('metaData')
    ? Buffer.concat([message, encodeTypedMap(field, json.object('metaData').scalars())])
    : message
}

function optionalPayload(json: Fields, name: string): SerializedObject | undefined {
  return json.has(name) ? payloadOf(json.object(name)) : undefined
}

function payloadOf(json: Fields): SerializedObject {
  return { type: json.text('type'), revision: json.text('revision'), data: Buffer.from(json.text('data')) }
}

function payloadJson(payload: SerializedObject | undefined) {
  return payload === undefined
    ? null
    : { type: payload.type, data: payload.data.toString(), revision: payload.revision }
}

function instruction(key: ProcessingKey, value: string | number): ProcessingInstruction {
  return {
    key,
    value: {
      data: typeof value === 'string' ? { $case: 'textValue', value } : { $case: 'numberValue', value }
    }
  }
}
