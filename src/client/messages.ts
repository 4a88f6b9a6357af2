/** Converts between the application's messages and the payloads and metadata of the protocol. */
import { isUtf8 } from 'node:buffer'
import type { MetaDataValue, SerializedObject } from '../wire/generated/common.js'
import { asBuffer } from './calls/call.js'
import type { Session } from './calls/session.js'
import type { HeldMemory } from './channel.js'
import { checkInstant, checkName, checkObject, checkString, invalid } from './check.js'
import { checkJson, stringify } from './json.js'
import type { Message, Metadata, ReceivedMessage, Reply } from './types.js'

export const MESSAGE_MEMBERS = ['type', 'version', 'data', 'metadata', 'id', 'timestamp']
/** Axon Framework 5 fails on a message without a version, and a query without one even breaks its handlers' stream. This is its default. */
export const DEFAULT_VERSION = '0.0.1'
const EMPTY: Buffer = Buffer.alloc(0)
/** The bytes that a JSON text can start with. Testing for them avoids the cost of an exception for most other payloads. */
const JSON_START = new Set(Buffer.from('{["-0123456789tfn \t\r\n'))
/** A larger payload is parsed when `data` is first read. For a smaller one, the accessor would cost more than it can save. */
const EAGER_BYTES_MAX = 512
/** Estimated memory of a message and of each of its entries, without their texts. */
const OBJECT_BYTES = 256
/** Estimated memory of a parsed JSON value, for each bracket, comma or colon that precedes it. */
const JSON_TOKEN_BYTES = 32
const INSPECT = Symbol.for('nodejs.util.inspect.custom')

/** The fields that events, commands and queries have in common in the protocol. */
export interface Envelope {
  readonly messageIdentifier: string
  readonly timestamp: number
  readonly payload: SerializedObject | undefined
  readonly metaData: Record<string, MetaDataValue>
}

/** Checks and encodes a message, and assigns its id and timestamp. `name` is what error messages call it. */
export function toEnvelope(
  { options }: Pick<Session, 'options'>,
  name: string,
  message: Message,
  members = MESSAGE_MEMBERS
): Envelope & { readonly payload: SerializedObject } {
  const {
    type,
    version = DEFAULT_VERSION,
    data,
    metadata = {},
    id,
    timestamp
  } = checkObject(name, message, members)
  return {
    messageIdentifier: id === undefined ? options.randomId() : checkName(`${name}.id`, id),
    timestamp: timestamp === undefined ? options.clock.now() : checkInstant(`${name}.timestamp`, timestamp),
    payload: {
      type: checkName(`${name}.type`, type),
      revision: checkString(`${name}.version`, version),
      data: encodeData(`${name}.data`, data)
    },
    metaData: toMetaData(name, metadata)
  }
}

export function encodeData(name: string, data: unknown): Buffer {
  if (data === undefined) return EMPTY
  if (data instanceof Uint8Array) return asBuffer(data)
  const json = stringify(name, data)
  checkJson(name, data)
  return Buffer.from(json)
}

export function decodeData(bytes: Buffer): unknown {
  if (bytes.length === 0) return undefined
  if (!JSON_START.has(bytes[0]!) || !isUtf8(bytes)) return bytes
  try {
    return JSON.parse(bytes.toString())
  } catch {
    return bytes
  }
}

type HeldMessage = Pick<Envelope, 'payload' | 'metaData'> & {
  readonly processingInstructions?: readonly unknown[]
}

/** Estimates the memory of a received message whose encoding has `encodedBytes`, apart from a payload that is parsed on demand. */
export function heldBytesOf(
  encodedBytes: number,
  { payload, metaData, processingInstructions = [] }: HeldMessage
): number {
  const data = payload?.data ?? EMPTY
  const objects = 1 + Object.keys(metaData).length + processingInstructions.length
  const parsedBytes = data.length > EAGER_BYTES_MAX ? 0 : parsedBytesOf(data)
  // A decoded text can take two bytes for each encoded one.
  return encodedBytes + 2 * (encodedBytes - data.length) + objects * OBJECT_BYTES + parsedBytes
}

/** Adds `data` to a message. Parsing a large payload is left to the first read, and is then charged to `memory`. */
export function withData<T extends { readonly bytes: Buffer }>(
  message: T,
  memory?: HeldMemory
): T & { data: unknown } {
  const { bytes } = message
  if (bytes.length <= EAGER_BYTES_MAX) return Object.assign(message, { data: decodeData(bytes) })
  let parsed: { readonly data: unknown } | undefined
  const get = () => {
    if (parsed !== undefined) return parsed.data
    parsed = { data: decodeData(bytes) }
    if (parsed.data !== bytes) memory?.charge(parsedBytesOf(bytes))
    return parsed.data
  }
  const set = (data: unknown) => {
    parsed = { data }
  }
  return Object.defineProperties(message as T & { data: unknown }, {
    data: { get, set, enumerable: true, configurable: true },
    // Otherwise `console.log` would print `[Getter/Setter]`.
    [INSPECT]: { value: () => ({ ...message }) }
  })
}

function parsedBytesOf(json: Buffer): number {
  let tokens = 0
  for (let i = 0; i < json.length; i++) {
    const byte = json[i]
    if (byte === 0x2c || byte === 0x3a || byte === 0x5b || byte === 0x7b) tokens++
  }
  return json.length + tokens * JSON_TOKEN_BYTES
}

export function toReply(
  { messageIdentifier, payload, metaData }: Omit<Envelope, 'timestamp'>,
  memory?: HeldMemory
): Reply {
  const bytes = payload?.data ?? EMPTY
  const metadata: Record<string, Metadata[string]> = {}
  for (const [key, { data }] of Object.entries(metaData))
    if (data !== undefined) metadata[key] = data.$case === 'bytesValue' ? data.value.data : data.value
  const { type = '', revision: version = '' } = payload ?? {}
  return withData({ id: messageIdentifier, type, version, bytes, metadata }, memory)
}

/** A command or a query is routed by its name, which `type` supplies, because it may differ from the type of its payload. */
export function toReceived(
  envelope: Envelope,
  type = envelope.payload?.type ?? '',
  memory?: HeldMemory
): ReceivedMessage {
  return Object.assign(toReply(envelope, memory), { type, timestamp: envelope.timestamp })
}

export function toMetaData(name: string, metadata: Metadata): Envelope['metaData'] {
  const entries = Object.entries(checkObject(`${name}.metadata`, metadata))
  return Object.fromEntries(entries.map(([key, value]) => [key, toValue(`${name}.metadata.${key}`, value)]))
}

export function toValue(name: string, value: unknown): MetaDataValue {
  if (typeof value === 'string') return { data: { $case: 'textValue', value: checkString(name, value) } }
  if (typeof value === 'boolean') return { data: { $case: 'booleanValue', value } }
  if (typeof value === 'number')
    return { data: { $case: Number.isSafeInteger(value) ? 'numberValue' : 'doubleValue', value } }
  if (value instanceof Uint8Array)
    return { data: { $case: 'bytesValue', value: { type: '', revision: '', data: asBuffer(value) } } }
  throw invalid(name, 'a string, a number, a boolean or a Uint8Array', value)
}
