import type { FieldReader } from './field-reader.js'
import { VALUE_TAGS } from './meta-data-scan.js'

/** Values of `ProcessingKey` (common.proto). */
export const PROCESSING_KEYS = {
  routingKey: 0,
  priority: 1,
  timeout: 2,

  serverSupportsStreaming: 7,
  clientSupportsStreaming: 8
} as const

/** Tags of `ProcessingInstruction` (common.proto). */
const TAGS = { key: 8, value: 18 }

/** One processing instruction. At most one of the three values is defined, depending on the type that was sent. */
export interface ScannedInstruction {
  readonly key: number
  readonly text: string | undefined
  readonly number: number | undefined
  readonly boolean: boolean | undefined
}

export function scanProcessingInstruction(reader: FieldReader): ScannedInstruction {
  let key = 0
  let value: FieldReader | undefined
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === TAGS.key) key = reader.int32()
    else if (tag === TAGS.value) value = reader.message()
    else reader.skip(tag)
  }
  return value === undefined
    ? { key, text: undefined, number: undefined, boolean: undefined }
    : withValue(key, value)
}

function withValue(key: number, reader: FieldReader): ScannedInstruction {
  let text: string | undefined
  let number: number | undefined
  let boolean: boolean | undefined
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    switch (tag) {
      case VALUE_TAGS.text:
        text = reader.string()
        number = boolean = undefined
        break
      case VALUE_TAGS.number:
        number = reader.sint64()
        text = boolean = undefined
        break
      case VALUE_TAGS.boolean:
        boolean = reader.bool()
        text = number = undefined
        break
      case VALUE_TAGS.double:
      case VALUE_TAGS.bytes:
        reader.skip(tag)
        text = number = boolean = undefined
        break
      default:
        reader.skip(tag)
    }
  }
  return { key, text, number, boolean }
}
