import type { CheckContext, Findings, Settings } from '../kernel/index.js'
import { AccessGate, MISSING_GATE_MESSAGE } from './access/access-gate.js'
import { findTlsEnablingProperty, missingTlsMessage, Tls, type TlsPort } from './tls.js'

/** Creates a plugin's `check` hook for `port`. It reports the TLS and access control errors that would otherwise be thrown at startup. */
export function createPortCheck(port: TlsPort) {
  return async (settings: Settings, { isProvided }: CheckContext): Promise<Findings> => {
    const problems: string[] = []
    const property = findTlsEnablingProperty(settings, port)
    if (property !== undefined && !isProvided(Tls)) problems.push(missingTlsMessage(property))
    // Nodes authenticate each other with the internal token, which does not involve the access gate.
    const needsGate = port !== 'internal' && settings.boolean('axoniq.axonserver.accesscontrol.enabled')
    if (needsGate && !isProvided(AccessGate)) problems.push(MISSING_GATE_MESSAGE)
    return { problems, warnings: [], notes: [] }
  }
}
