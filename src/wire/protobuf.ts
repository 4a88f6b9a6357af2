/**
 * Reads and writes parts of encoded messages, for plugins that call `client.call` with bytes or serve gRPC methods. Unlike the codecs in
 * `rpcs`, these functions copy no payload and keep all 64 bits of a number. They throw if a message is malformed.
 */
export { readEventContent, readPayload } from './event-content.js'
export { LastFields } from './scan/last-fields.js'
export { wrapMessage } from './scan/splice.js'
export { encodeTypedMap, readMap, readTypedList, readTypedMap, type TypedValue } from './scan/typed-values.js'
export { ENTRIES_MAX } from './scan/validation.js'
