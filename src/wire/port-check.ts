import type { CheckContext, Findings, Settings } from '../kernel/index.js'
import { AccessGate, MISSING_GATE } from './access/access-gate.js'
import { missingTls, Tls, type TlsPort, tlsDemand } from './tls.js'

/** The `check` of a plugin that listens on this port. It reports what `tlsOfPort` and `closedGate` would throw at the start. */
export function checkPort(port: TlsPort) {
  return async (settings: Settings, { isProvided }: CheckContext): Promise<Findings> => {
    const problems: string[] = []
    const property = tlsDemand(settings, port)
    if (property !== undefined && !isProvided(Tls)) problems.push(missingTls(property))
    // Nodes show each other the common token, which needs no gate.
    const needsGate = port !== 'internal' && settings.boolean('axoniq.axonserver.accesscontrol.enabled')
    if (needsGate && !isProvided(AccessGate)) problems.push(MISSING_GATE)
    return { problems, warnings: [], notes: [] }
  }
}
