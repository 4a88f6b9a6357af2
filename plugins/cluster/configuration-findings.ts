import { hostname } from 'node:os'
import type { Finding } from '../../src/cluster/index.js'
import { findExposures, nodeIdentity, type Settings } from '../../src/kernel/index.js'

/** Returns a health finding for each insecure setting of this node, as shown by `myelin status`, the health endpoint and the dashboard. */
export function configurationFindings(settings: Settings, startedMs: number): Finding[] {
  return findExposures(settings).map(exposure => ({
    ...exposure,
    kind: 'insecureConfiguration',
    severity: 'degraded',
    contexts: [],
    nodes: [nodeIdentity(settings, hostname()).name],
    since: startedMs
  }))
}
