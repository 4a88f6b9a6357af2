import { decodeMessage, encodeMessage } from '../codec.js'
import { MetaDataValue, SerializedObject } from '../generated/common.js'
import {
  FieldReader,
  lengthDelimitedTag,
  readEmbeddedMessage,
  readRepeated,
  readStringField
} from '../scan/field-reader.js'
import { type MetaDataText, scanMetaData } from '../scan/meta-data-scan.js'
import { withEmbeddedMessage } from '../scan/splice.js'
import type { Payload } from './interceptor.js'

/** How a message type encodes its payload and metadata. */
export interface ContentFormat {
  readonly metaDataField: number
  /** Returns a payload that shares no memory with the message. */
  readPayload(message: Buffer): Payload
  /** `previous` is the payload that the message has now. */
  withPayload(message: Buffer, payload: Payload, previous: Payload): Buffer
  /** Returns a new map. */
  readMetaData(message: Buffer): MetaDataText
  /** Encodes the value of a metadata entry. */
  encodeValue(value: string | number | boolean): Buffer
}

/** Field numbers of a map entry (protobuf encoding guide, "Maps"). */
export const MAP_KEY_FIELD = 1
export const MAP_VALUE_FIELD = 2
const EMPTY = Buffer.alloc(0)

/** Returns the content format of a message with a `SerializedObject` payload and a map of `MetaDataValue`s. */
export function serializedContentFormat(payloadField: number, metaDataField: number): ContentFormat {
  return {
    metaDataField,
    readPayload: message =>
      decodeMessage(SerializedObject, readEmbeddedMessage(message, payloadField) ?? EMPTY),
    withPayload: (message, payload) =>
      withEmbeddedMessage(message, payloadField, encodeMessage(SerializedObject, payload)),
    readMetaData: message => new Map(scanMetaData(message, lengthDelimitedTag(metaDataField))),
    encodeValue: value => encodeMessage(MetaDataValue, { data: toMetaDataValue(value) })
  }
}

/**
 * Returns the content format of an `Event` or `Snapshot` in dcb.proto. Name, version and payload have consecutive field numbers, starting
 * at `nameField`, and all metadata values are strings.
 */
export function dcbContentFormat(nameField: number, metaDataField: number): ContentFormat {
  const versionField = nameField + 1
  const dataField = nameField + 2
  return {
    metaDataField,
    readPayload: message => ({
      type: readStringField(message, nameField),
      revision: readStringField(message, versionField),
      // A copy, because the message may be a view of the cache of stored events.
      data: Buffer.from(readRepeated(message, dataField).at(-1) ?? EMPTY)
    }),
    withPayload(message, { type, revision, data }, previous) {
      let edited = message
      if (type !== previous.type) edited = withEmbeddedMessage(edited, nameField, Buffer.from(type))
      if (revision !== previous.revision)
        edited = withEmbeddedMessage(edited, versionField, Buffer.from(revision))
      return withEmbeddedMessage(edited, dataField, data)
    },
    readMetaData(message) {
      const entries = new Map<string, string>()
      for (const reader = new FieldReader(message); reader.find(lengthDelimitedTag(metaDataField));) {
        const entry = reader.message()
        const key = readMapKey(entry)
        let value = ''
        while (entry.find(lengthDelimitedTag(MAP_VALUE_FIELD))) value = entry.string()
        entries.set(key, value)
      }
      return entries
    },
    encodeValue: value => Buffer.from(String(value))
  }
}

/** Returns the key of a map entry, and leaves the reader where it was. */
export function readMapKey(entry: FieldReader): string {
  const { position } = entry
  let key = ''
  while (entry.find(lengthDelimitedTag(MAP_KEY_FIELD))) key = entry.recurringString()
  entry.position = position
  return key
}

function toMetaDataValue(value: unknown): MetaDataValue['data'] {
  if (typeof value === 'string') return { $case: 'textValue', value }
  if (typeof value === 'boolean') return { $case: 'booleanValue', value }
  if (typeof value === 'number')
    return { $case: Number.isSafeInteger(value) ? 'numberValue' : 'doubleValue', value }
  throw new TypeError('A metadata value must be a string, a number or a boolean')
}
