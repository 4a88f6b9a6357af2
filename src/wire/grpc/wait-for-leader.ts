import type { Settings } from '../../kernel/index.js'

const PREFIX = 'axoniq.axonserver.replication'

/** Returns how long a request may wait for a leader, in milliseconds. A negative setting means the maximum election timeout. */
export function waitForLeaderMs(settings: Settings): number {
  const configuredMs = settings.number(`${PREFIX}.wait-for-leader-timeout`)
  return configuredMs < 0 ? settings.number(`${PREFIX}.max-election-timeout`) : configuredMs
}
