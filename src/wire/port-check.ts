import type { CheckContext, Findings, Settings } from '../kernel/index.js'
import { AccessGate, MISSING_GATE } from './access/access-gate.js'
import { missingTls, Tls, type TlsPort, tlsDemand } from './tls.js'

/** Creates the `check` hook for a plugin that listens on `port`. It reports what `tlsOfPort` and `closedGate` would throw at startup. */
export function checkPort(port: TlsPort) {
  return async (settings: Settings, { isProvided }: CheckContext): Promise<Findings> => {
    const problems: string[] = []
    const property = tlsDemand(settings, port)
    if (property !== undefined && !isProvided(Tls)) problems.push(missingTls(property))
    // Nodes authenticate each other with the internal token, which does not involve the access gate.
    const needsGate = port !== 'internal' && settings.boolean('axoniq.axonserver.accesscontrol.enabled')
    if (needsGate && !isProvided(AccessGate)) problems.push(MISSING_GATE)
    return { problems, warnings: [], notes: [] }
  }
}
