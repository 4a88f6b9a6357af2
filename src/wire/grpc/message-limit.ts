import { defaultNumber, type Settings } from '../../kernel/index.js'

const PROPERTY = 'axoniq.axonserver.max-message-size'
const BYTES_DEFAULT = defaultNumber('axoniq.axonserver.max-message-size')

/** The largest message that this node takes. */
export function messageBytesMax(settings: Settings): number {
  return settings.number(PROPERTY) || BYTES_DEFAULT
}
