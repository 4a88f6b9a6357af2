import type { FieldReader } from './field-reader.js'

const TEXT = 'text'

/** The fields that readers of a message must be able to decode, by tag: its texts and embedded messages. */
interface Shape {
  readonly [tag: number]: typeof TEXT | Shape
}

/** common.proto, `SerializedObject`: `type` and `revision`. */
export const SERIALIZED_OBJECT: Shape = { 10: TEXT, 18: TEXT }

/** An entry of `map<string, MetaDataValue>`; of a value, `text_value` and `bytes_value` are checked. */
export const META_DATA_ENTRY: Shape = { 10: TEXT, 18: { 10: TEXT, 42: SERIALIZED_OBJECT } }

/** event.proto, `Event`. */
export const WHOLE_EVENT: Shape = {
  10: TEXT,
  18: TEXT,
  34: TEXT,
  50: SERIALIZED_OBJECT,
  58: META_DATA_ENTRY
}

/** An entry of `map<string, string>`. */
const TEXT_ENTRY: Shape = { 10: TEXT, 18: TEXT }

/** dcb.proto, `Event`. */
export const DCB_EVENT: Shape = { 10: TEXT, 26: TEXT, 34: TEXT, 50: TEXT_ENTRY }

/** dcb.proto, `Snapshot`. */
export const DCB_SNAPSHOT: Shape = { 10: TEXT, 18: TEXT, 42: TEXT_ENTRY }

/** Reads the message to its end. Throws if a text or an embedded message cannot be decoded. */
export function checkMessage(reader: FieldReader, shape: Shape): void {
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    const field = shape[tag]
    if (field === undefined) reader.skip(tag)
    else if (field === TEXT) reader.skipText()
    else checkEmbedded(reader, field)
  }
}

/** Checks the embedded message at the current position, and moves the reader behind it. */
export function checkEmbedded(reader: FieldReader, shape: Shape): void {
  const { end } = reader
  const start = reader.bytes()
  const { position } = reader
  reader.moveTo(start, position)
  checkMessage(reader, shape)
  reader.moveTo(position, end)
}
