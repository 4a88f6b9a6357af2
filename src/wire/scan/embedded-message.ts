import { FieldReader, WireType } from './field-reader.js'

/**
 * Returns the original bytes of an embedded message, including unknown fields, or undefined if the field is absent. Multiple occurrences
 * are concatenated, which merges them (protobuf encoding guide, "Last One Wins").
 */
export function embeddedMessage(bytes: Buffer, field: number): Buffer | undefined {
  const wanted = (field << 3) | WireType.lengthDelimited
  const reader = new FieldReader(bytes)
  const pieces: Buffer[] = []
  while (reader.find(wanted)) pieces.push(reader.view())
  return pieces.length > 1 ? Buffer.concat(pieces) : pieces[0]
}
