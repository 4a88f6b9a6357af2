import { defaultNumber, type Settings } from '../../kernel/index.js'

const property = 'axoniq.axonserver.max-message-size'
const bytesDefault = defaultNumber('axoniq.axonserver.max-message-size')

/** The largest message that this node takes. */
export function messageBytesMax(settings: Settings): number {
  return settings.number(property) || bytesDefault
}
