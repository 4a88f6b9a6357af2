import { readRepeated, readStringField } from '../scan/field-reader.js'
import { withEmbeddedMessage } from '../scan/splice.js'
import { type ContentFormat, MAP_KEY_FIELD, MAP_VALUE_FIELD } from './editable-message.js'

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
      data: readRepeated(message, dataField).at(-1) ?? Buffer.alloc(0)
    }),
    withPayload(message, { type, revision, data }) {
      const named = withEmbeddedMessage(message, nameField, Buffer.from(type))
      return withEmbeddedMessage(
        withEmbeddedMessage(named, versionField, Buffer.from(revision)),
        dataField,
        data
      )
    },
    readMetaData: message =>
      new Map(
        readRepeated(message, metaDataField).map(entry => [
          readStringField(entry, MAP_KEY_FIELD),
          readStringField(entry, MAP_VALUE_FIELD)
        ])
      ),
    encodeValue: value => Buffer.from(String(value))
  }
}
