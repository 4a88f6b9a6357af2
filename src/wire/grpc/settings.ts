import { defaultNumber, type Settings } from '../../kernel/index.js'

const PROPERTY = 'axoniq.axonserver.max-message-size'
const BYTES_DEFAULT = defaultNumber('axoniq.axonserver.max-message-size')

/** Returns the maximum size of a message that this node accepts, in bytes. */
export function messageBytesMax(settings: Settings): number {
  return settings.number(PROPERTY) || BYTES_DEFAULT
}

const PREFIX = 'axoniq.axonserver.replication'

/** Returns how long a request may wait for a leader, in milliseconds. A negative setting means the maximum election timeout. */
export function waitForLeaderMs(settings: Settings): number {
  const configuredMs = settings.number(`${PREFIX}.wait-for-leader-timeout`)
  return configuredMs < 0 ? settings.number(`${PREFIX}.max-election-timeout`) : configuredMs
}
