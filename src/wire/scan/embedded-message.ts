import { FieldReader, WireType } from './field-reader.js'

/**
 * Returns the original bytes of an embedded message, including unknown fields, or undefined if the field is absent. Multiple occurrences
 * are concatenated, which merges them (protobuf encoding guide, "Last One Wins").
 */
export function readEmbeddedMessage(bytes: Buffer, field: number): Buffer | undefined {
  const tag = (field << 3) | WireType.lengthDelimited
  const reader = new FieldReader(bytes)
  const occurrences: Buffer[] = []
  while (reader.find(tag)) occurrences.push(reader.view())
  return occurrences.length > 1 ? Buffer.concat(occurrences) : occurrences[0]
}
