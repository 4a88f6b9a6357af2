import type { FieldReader } from './field-reader.js'

const TEXT = 'text'

/** Lists, by tag, the fields of a message type that need validation. Only strings and embedded messages can fail to decode. */
interface Shape {
  readonly [tag: number]: typeof TEXT | Shape
}

/** The shape of `SerializedObject` (common.proto), whose strings are `type` and `revision`. */
export const SERIALIZED_OBJECT_SHAPE: Shape = { 10: TEXT, 18: TEXT }

/** The shape of a `map<string, MetaDataValue>` entry. Within the value, `text_value` and `bytes_value` are checked. */
export const META_DATA_ENTRY_SHAPE: Shape = { 10: TEXT, 18: { 10: TEXT, 42: SERIALIZED_OBJECT_SHAPE } }

/** The shape of a classic `Event` (event.proto). */
export const CLASSIC_EVENT_SHAPE: Shape = {
  10: TEXT,
  18: TEXT,
  34: TEXT,
  50: SERIALIZED_OBJECT_SHAPE,
  58: META_DATA_ENTRY_SHAPE
}

/** The shape of a `map<string, string>` entry. */
const TEXT_ENTRY: Shape = { 10: TEXT, 18: TEXT }

/** The shape of a DCB `Event` (dcb.proto). */
export const DCB_EVENT_SHAPE: Shape = { 10: TEXT, 26: TEXT, 34: TEXT, 50: TEXT_ENTRY }

/** The shape of a DCB `Snapshot` (dcb.proto). */
export const DCB_SNAPSHOT_SHAPE: Shape = { 10: TEXT, 18: TEXT, 42: TEXT_ENTRY }

/** Validates the rest of the message. Throws `MalformedMessageError` if a string or an embedded message cannot be decoded. */
export function checkMessage(reader: FieldReader, shape: Shape): void {
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const field = shape[tag]
    if (field === undefined) reader.skip(tag)
    else if (field === TEXT) reader.skipString()
    else checkEmbeddedMessage(reader, field)
  }
}

/** Validates the embedded message at the current position and advances the reader past it. */
export function checkEmbeddedMessage(reader: FieldReader, shape: Shape): void {
  const { end } = reader
  const start = reader.bytes()
  const { position } = reader
  reader.moveTo(start, position)
  checkMessage(reader, shape)
  reader.moveTo(position, end)
}
