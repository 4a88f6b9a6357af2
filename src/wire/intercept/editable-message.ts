import type { ErrorCode } from '../error-codes.js'
import { encodeKeyValuePair, TaggedTag } from '../event-translation.js'
import { type FieldReader, lengthDelimitedTag, readRepeated, readStringField } from '../scan/field-reader.js'
import type { MetaDataText } from '../scan/meta-data-scan.js'
import { replaceFields, wrapMessage } from '../scan/splice.js'
import { type MessageSchema, validateMessage } from '../scan/validation.js'
import { ServerError } from '../server-error.js'
import { type ContentFormat, MAP_KEY_FIELD, MAP_VALUE_FIELD, readMapKey } from './content-formats.js'
import type { InterceptedEvent, InterceptedMessage, Payload } from './interceptor.js'

/** Describes one kind of intercepted message. */
export interface MessageFormat {
  readonly kind: string
  readonly content: ContentFormat
  readonly refusalCode: ErrorCode
  /** If set, the message is validated before a hook first reads or changes it, because decoding an invalid one can be expensive. */
  readonly schema?: MessageSchema | undefined
  /** Set if conditions and the detection of retries depend on the payload type. */
  readonly hasFixedType?: boolean
  scanHead(bytes: Buffer): unknown
}

const EMPTY = Buffer.alloc(0)
/** Makes writes to the metadata map throw. `ReadonlyMap` is not enforced at run time, and such writes would be silently lost. */
const READ_ONLY = { set: throwReadOnly, delete: throwReadOnly, clear: throwReadOnly }

/** An intercepted message. Each edit replaces individual fields in a copy of its bytes, so unknown fields and int64 values stay exact. */
export class EditableMessage implements InterceptedMessage {
  #bytes: Buffer
  #isValidated = false
  #isReadOnly = false
  #head: unknown
  #payload: Payload | undefined
  #metaData: MetaDataText | undefined
  readonly #format: MessageFormat
  readonly #tagged: Buffer

  /** `tagged` is the `TaggedEvent` that contains the message, if there is one. */
  constructor(format: MessageFormat, bytes: Buffer, tagged: Buffer = EMPTY) {
    this.#format = format
    this.#bytes = bytes
    this.#tagged = tagged
  }

  get kind(): string {
    return this.#format.kind
  }

  get bytes(): Buffer {
    return this.#bytes
  }

  get head(): unknown {
    this.#head ??= this.#format.scanHead(this.#validBytes)
    return this.#head
  }

  get tags(): InterceptedEvent['tags'] {
    return readRepeated(this.#tagged, TaggedTag.tag >>> 3).map(tag => ({
      key: readStringField(tag, MAP_KEY_FIELD),
      value: readStringField(tag, MAP_VALUE_FIELD)
    }))
  }

  /** Frozen, because an assignment to one of its fields would be silently lost. */
  get payload(): Payload {
    this.#payload ??= Object.freeze(this.#format.content.readPayload(this.#validBytes))
    return this.#payload
  }

  get metaData(): MetaDataText {
    this.#metaData ??= Object.assign(this.#format.content.readMetaData(this.#validBytes), READ_ONLY)
    return this.#metaData
  }

  setMetaData(key: string, value: string | number | boolean | undefined): void {
    this.#requireEditable()
    const { metaDataField: field, encodeValue } = this.#format.content
    const added =
      value === undefined
        ? EMPTY
        : wrapMessage(field, encodeKeyValuePair(Buffer.from(key), encodeValue(value)))
    const isReplaced = (tag: number, entry: FieldReader) =>
      tag === lengthDelimitedTag(field) && readMapKey(entry.message()) === key
    this.#bytes = replaceFields(this.#validBytes, isReplaced, added)
    this.#metaData = undefined
  }

  setPayload(changes: Partial<Payload>): void {
    this.#requireEditable()
    const previous = this.payload
    const { type = previous.type, revision = previous.revision, data = previous.data } = changes
    if (!Buffer.isBuffer(data)) throw new TypeError('The payload data must be a Buffer')
    if (this.#format.hasFixedType && type !== previous.type)
      throw new TypeError('The type of a DCB event cannot be changed, because conditions depend on it')
    const payload = Object.freeze({ type, revision, data })
    this.#bytes = this.#format.content.withPayload(this.#validBytes, payload, previous)
    this.#payload = payload
  }

  refuse(reason: string): never {
    throw this.refusal(reason)
  }

  refusal(reason: string): ServerError {
    return new ServerError(this.#format.refusalCode, reason)
  }

  makeReadOnly(): void {
    this.#isReadOnly = true
  }

  get #validBytes(): Buffer {
    const { schema } = this.#format
    if (schema !== undefined && !this.#isValidated) validateMessage(this.#bytes, schema)
    this.#isValidated = true
    return this.#bytes
  }

  #requireEditable(): void {
    if (this.#isReadOnly) throw new TypeError('Events can be changed in append, but not in a commit hook')
  }
}

function throwReadOnly(): never {
  throw new TypeError('metaData is read-only; use setMetaData(key, value) to change the message')
}
