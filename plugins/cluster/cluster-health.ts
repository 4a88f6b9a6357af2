import type { Administration, Finding, FormationStatus } from '../../src/cluster/index.js'
import type { HealthCheck } from '../../src/kernel/index.js'

/** Creates the `cluster` component of /actuator/health, which lists the peer connections and the findings about the cluster. */
export function clusterHealth(
  administration: Administration,
  wait: Readonly<FormationStatus> = {}
): HealthCheck {
  return {
    name: 'cluster',
    isSummary: true,
    check: () => {
      const notJoined = wait.reason ?? (administration.isInitialised ? undefined : wait.unusedTemplate)
      if (notJoined !== undefined) return { status: 'WARN', details: { notJoined } }
      const others = administration.nodes().filter(({ name }) => name !== administration.node)
      const findings = administration.health().findings.filter(isAboutCluster)
      const details: Record<string, unknown> = {}
      if (administration.cluster !== undefined) details.name = administration.cluster
      for (const { name, connected } of others)
        details[`${name}.connection`] = connected ? 'connected' : 'not connected'
      if (findings.length > 0) details.findings = findings
      const isAlone = others.length > 0 && others.every(({ connected }) => !connected)
      return { status: isAlone ? 'DOWN' : findings.length === 0 ? 'UP' : 'WARN', details }
    }
  }
}

/** The other findings show in their own component, on their own node. */
function isAboutCluster({ component, kind }: Finding): boolean {
  return component === undefined || kind === 'insecureConfiguration'
}
