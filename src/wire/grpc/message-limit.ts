import { defaultNumber, type Settings } from '../../kernel/index.js'

const PROPERTY = 'axoniq.axonserver.max-message-size'
const BYTES_DEFAULT = defaultNumber('axoniq.axonserver.max-message-size')

/** Returns the maximum size of a message that this node accepts, in bytes. */
export function messageBytesMax(settings: Settings): number {
  return settings.number(PROPERTY) || BYTES_DEFAULT
}
