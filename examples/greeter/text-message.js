/**
 * Handlers receive messages as raw bytes, because the server does not decode what it only passes through. A message with a single string
 * field is simple enough to encode by hand; use a protobuf library for anything larger.
 */
const tag = 0x0a // field 1, length-delimited
const lengthMax = 0x3fff // the largest two-byte varint

export function encodeText(text) {
  const bytes = Buffer.from(text)
  if (bytes.length > lengthMax)
    throw new RangeError(`the text is ${bytes.length} bytes, which exceeds the limit of ${lengthMax}`)
  const length = bytes.length < 0x80 ? [bytes.length] : [(bytes.length & 0x7f) | 0x80, bytes.length >> 7]
  return Buffer.concat([Buffer.from([tag, ...length]), bytes])
}

/** Decodes the string in field 1, or returns undefined if the message is malformed. Protobuf omits an empty string. */
export function decodeText(message) {
  if (message.length === 0) return ''
  if (message[0] !== tag || message.length < 2) return undefined
  const isLong = message[1] >= 0x80
  const length = isLong ? (message[1] & 0x7f) | (message[2] << 7) : message[1]
  const start = isLong ? 3 : 2
  return start + length === message.length ? message.toString('utf8', start) : undefined
}
