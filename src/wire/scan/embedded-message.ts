import { FieldReader, WireType } from './field-reader.js'

/**
 * The bytes of an embedded message as the sender wrote them, unknown fields included; undefined without the field. If the
 * field occurs several times, its values are parts of one message and are joined (protobuf encoding, "Last One Wins").
 */
export function embeddedMessage(bytes: Buffer, field: number): Buffer | undefined {
  const wanted = (field << 3) | WireType.lengthDelimited
  const reader = new FieldReader(bytes)
  const pieces: Buffer[] = []
  while (reader.find(wanted)) pieces.push(reader.view())
  return pieces.length > 1 ? Buffer.concat(pieces) : pieces[0]
}
