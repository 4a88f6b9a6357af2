import { FieldReader } from '../scan/field-reader.js'
import type { MetaDataText } from '../scan/meta-data-scan.js'
import { withEmbeddedMessage } from '../scan/splice.js'
import {
  type ContentFormat,
  KEY_FIELD,
  lengthDelimitedTag,
  readStringField,
  VALUE_FIELD
} from './editable-message.js'

/**
 * Returns the content format of an `Event` or `Snapshot` in dcb.proto. Name, version and payload have consecutive field numbers, starting
 * at `nameField`, and all metadata values are strings.
 */
export function dcbContentFormat(nameField: number, metaDataField: number): ContentFormat {
  const versionField = nameField + 1
  const dataField = nameField + 2
  return {
    metaDataField,
    readPayload(message) {
      const reader = new FieldReader(message)
      let data: Buffer = Buffer.alloc(0)
      while (reader.find(lengthDelimitedTag(dataField))) data = reader.view()
      return {
        type: readStringField(new FieldReader(message), nameField),
        revision: readStringField(new FieldReader(message), versionField),
        data
      }
    },
    withPayload(message, { type, revision, data }) {
      const named = withEmbeddedMessage(message, nameField, Buffer.from(type))
      return withEmbeddedMessage(
        withEmbeddedMessage(named, versionField, Buffer.from(revision)),
        dataField,
        data
      )
    },
    readMetaData(message): MetaDataText {
      const entries = new Map<string, string>()
      for (const reader = new FieldReader(message); reader.find(lengthDelimitedTag(metaDataField)); ) {
        const entry = reader.view()
        entries.set(
          readStringField(new FieldReader(entry), KEY_FIELD),
          readStringField(new FieldReader(entry), VALUE_FIELD)
        )
      }
      return entries
    },
    encodeValue: value => Buffer.from(String(value))
  }
}
