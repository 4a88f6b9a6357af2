import { type Codec, decodeMessage } from './codec.js'
import { type MessageType, messageSchema, validateMessage } from './scan/validation.js'

/**
 * Returns a function that validates a client's message and then decodes it. A decoder creates an object for every occurrence of a field,
 * so a message with millions of them would stall the node. The function throws like `validateMessage`.
 */
export function requestDecoder<T>(type: MessageType, codec: Codec<T>): (request: Buffer) => T {
  const schema = messageSchema(type)
  return request => {
    validateMessage(request, schema)
    return decodeMessage(codec, request)
  }
}
