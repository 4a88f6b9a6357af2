import type { CallRights } from '../access/call-rights.js'
import { decodeMessage, encodeMessage } from '../codec.js'
import type { ErrorCode } from '../error-codes.js'
import { encodeKeyValuePair } from '../event-translation.js'
import { MetaDataValue, SerializedObject } from '../generated/common.js'
import {
  type FieldReader,
  lengthDelimitedTag,
  readEmbeddedMessage,
  readStringField
} from '../scan/field-reader.js'
import { type MetaDataText, scanMetaData } from '../scan/meta-data-scan.js'
import { replaceFields, withEmbeddedMessage, wrapMessage } from '../scan/splice.js'
import { type MessageSchema, validateMessage } from '../scan/validation.js'
import { ServerError } from '../server-error.js'
import type { InterceptedMessage, Payload } from './interceptor.js'

/** Describes one kind of intercepted message: event, command or query. */
export interface MessageDescriptor<Head> {
  readonly content: ContentFormat
  readonly refusalCode: ErrorCode
  /** If set, the message is validated before a hook first reads or changes it, because decoding an invalid one can be expensive. */
  readonly schema?: MessageSchema
  scanHead(bytes: Buffer): Head
}

/** How a message type encodes its payload and metadata. */
export interface ContentFormat {
  readonly metaDataField: number
  readPayload(message: Buffer): Payload
  withPayload(message: Buffer, payload: Payload): Buffer
  readMetaData(message: Buffer): MetaDataText
  /** Encodes the value of a metadata entry. */
  encodeValue(value: string | number | boolean): Buffer
}

/** The gRPC call or HTTP request that a message arrived on. */
export interface MessageOrigin {
  readonly context: string
  readonly rights: CallRights
}

/** Field numbers of a map entry (protobuf encoding guide, "Maps"). */
export const MAP_KEY_FIELD = 1
export const MAP_VALUE_FIELD = 2
const EMPTY = Buffer.alloc(0)
/** Makes writes to the metadata map throw. `ReadonlyMap` is not enforced at run time, and such writes would be silently lost. */
const READ_ONLY = { set: throwReadOnly, delete: throwReadOnly, clear: throwReadOnly }

/** An intercepted message. Each edit replaces individual fields in a copy of its bytes, so unknown fields and int64 values stay exact. */
export class EditableMessage<Head> implements InterceptedMessage<Head> {
  #bytes: Buffer
  #isValidated = false
  #head: Head | undefined
  #payload: Payload | undefined
  #metaData: MetaDataText | undefined

  constructor(
    private readonly kind: MessageDescriptor<Head>,
    bytes: Buffer,
    private readonly origin: MessageOrigin
  ) {
    this.#bytes = bytes
  }

  get context(): string {
    return this.origin.context
  }

  get rights(): CallRights {
    return this.origin.rights
  }

  get bytes(): Buffer {
    return this.#bytes
  }

  get head(): Head {
    this.#head ??= this.kind.scanHead(this.#validBytes)
    return this.#head
  }

  get payload(): Payload {
    this.#payload ??= this.kind.content.readPayload(this.#validBytes)
    return this.#payload
  }

  get metaData(): MetaDataText {
    this.#metaData ??= Object.assign(new Map(this.kind.content.readMetaData(this.#validBytes)), READ_ONLY)
    return this.#metaData
  }

  setMetaData(key: string, value: string | number | boolean | undefined): void {
    const { metaDataField: field, encodeValue } = this.kind.content
    const added =
      value === undefined
        ? EMPTY
        : wrapMessage(field, encodeKeyValuePair(Buffer.from(key), encodeValue(value)))
    const isReplaced = (tag: number, entry: FieldReader) =>
      tag === lengthDelimitedTag(field) && readStringField(entry.view(), MAP_KEY_FIELD) === key
    this.#bytes = replaceFields(this.#validBytes, isReplaced, added)
    this.#metaData = undefined
  }

  setPayload(changes: Partial<Payload>): void {
    const { type = this.payload.type, revision = this.payload.revision, data = this.payload.data } = changes
    if (!Buffer.isBuffer(data)) throw new TypeError('The payload data must be a Buffer')
    this.#payload = { type, revision, data }
    this.#bytes = this.kind.content.withPayload(this.#validBytes, this.#payload)
  }

  get #validBytes(): Buffer {
    const { schema } = this.kind
    if (schema !== undefined && !this.#isValidated) validateMessage(this.#bytes, schema)
    this.#isValidated = true
    return this.#bytes
  }

  refuse(reason: string): never {
    throw new ServerError(this.kind.refusalCode, reason)
  }
}

/** Returns the content format of a message with a `SerializedObject` payload and a map of `MetaDataValue`s. */
export function serializedContentFormat(payloadField: number, metaDataField: number): ContentFormat {
  return {
    metaDataField,
    readPayload: message =>
      decodeMessage(SerializedObject, readEmbeddedMessage(message, payloadField) ?? EMPTY),
    withPayload: (message, payload) =>
      withEmbeddedMessage(message, payloadField, encodeMessage(SerializedObject, payload)),
    readMetaData: message => scanMetaData(message, lengthDelimitedTag(metaDataField)),
    encodeValue: value => encodeMessage(MetaDataValue, { data: toMetaDataValue(value) })
  }
}

function throwReadOnly(): never {
  throw new TypeError('metaData is read-only; use setMetaData(key, value) to change the message')
}

function toMetaDataValue(value: unknown): MetaDataValue['data'] {
  if (typeof value === 'string') return { $case: 'textValue', value }
  if (typeof value === 'boolean') return { $case: 'booleanValue', value }
  if (typeof value === 'number')
    return { $case: Number.isSafeInteger(value) ? 'numberValue' : 'doubleValue', value }
  throw new TypeError('A metadata value must be a string, a number or a boolean')
}
