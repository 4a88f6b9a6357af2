import { hostname } from 'node:os'
import type { Finding } from '../../src/cluster/index.js'
import { exposuresOf, nodeIdentity, type Settings } from '../../src/kernel/index.js'

/** What `myelin status`, health and the dashboard show about the security settings of this node. */
export function configurationFindings(settings: Settings, startedMs: number): Finding[] {
  return exposuresOf(settings).map(exposure => ({
    ...exposure,
    kind: 'insecureConfiguration',
    severity: 'degraded',
    contexts: [],
    nodes: [nodeIdentity(settings, hostname()).name],
    since: startedMs
  }))
}
