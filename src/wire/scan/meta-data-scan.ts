import { FieldReader } from './field-reader.js'
import { formatJavaDouble } from './java-double.js'

/** Tags of a map entry (protobuf encoding guide, "Maps"). */
const ENTRY_TAGS = { key: 10, value: 18 }
/** Tags of `MetaDataValue` (common.proto). Its five fields form a `oneof`, so the last one wins. */
export const VALUE_TAGS = { text: 10, number: 16, boolean: 24, double: 33, bytes: 42 }

/** Metadata with its values converted to strings, for comparison with client tags. A binary value is undefined by default. */
export type MetaDataText = ReadonlyMap<string, string | undefined>

const NO_META_DATA: MetaDataText = new Map()

/**
 * Reads the `map<string, MetaDataValue>` field with the tag `metaDataTag`. For a duplicate key, the last entry wins. With `binaryAs`,
 * a binary value is its encoded `SerializedObject`.
 */
export function scanMetaData(message: Buffer, metaDataTag: number, binaryAs?: 'latin1'): MetaDataText {
  const reader = new FieldReader(message)
  let found: Map<string, string | undefined> | undefined
  while (reader.find(metaDataTag)) {
    found ??= new Map()
    addEntry(reader.message(), found, binaryAs)
  }
  return found ?? NO_META_DATA
}

/** An entry without a value is ignored, as in the generated decoder. */
function addEntry(reader: FieldReader, entries: Map<string, string | undefined>, binaryAs?: 'latin1'): void {
  let key = ''
  let hasValue = false
  let value: string | undefined
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === ENTRY_TAGS.key) key = reader.string()
    else if (tag === ENTRY_TAGS.value) {
      value = valueText(reader.message(), binaryAs)
      hasValue = true
    } else reader.skip(tag)
  }
  if (hasValue) entries.set(key, value)
}

function valueText(reader: FieldReader, binaryAs?: 'latin1'): string | undefined {
  let text: string | undefined
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    switch (tag) {
      case VALUE_TAGS.text:
        text = reader.string()
        break
      case VALUE_TAGS.number:
        text = reader.sint64Text()
        break
      case VALUE_TAGS.boolean:
        text = String(reader.bool())
        break
      case VALUE_TAGS.double:
        text = formatJavaDouble(reader.double())
        break
      case VALUE_TAGS.bytes: {
        const bytes = reader.view()
        text = binaryAs && bytes.toString(binaryAs)
        break
      }
      default:
        reader.skip(tag)
    }
  }
  return text
}
