import type { Administration, FormationStatus } from '../../src/cluster/index.js'
import type { HealthCheck } from '../../src/kernel/index.js'

/** Creates the `cluster` component of /actuator/health, which lists peer connections and findings. UP requires zero findings. */
export function clusterHealth(
  administration: Administration,
  wait: Readonly<FormationStatus> = {}
): HealthCheck {
  return {
    name: 'cluster',
    check: () => {
      const notJoined = wait.reason ?? (administration.isInitialised ? undefined : wait.unusedTemplate)
      if (notJoined !== undefined) return { status: 'WARN', details: { notJoined } }
      const others = administration.nodes().filter(({ name }) => name !== administration.node)
      const { severity, findings } = administration.health()
      const details: Record<string, unknown> = {}
      if (administration.cluster !== undefined) details.name = administration.cluster
      for (const { name, connected } of others)
        details[`${name}.connection`] = connected ? 'connected' : 'not connected'
      if (findings.length > 0) details.findings = findings
      const isAlone = others.length > 0 && others.every(({ connected }) => !connected)
      return { status: isAlone ? 'DOWN' : severity === 'works' ? 'UP' : 'WARN', details }
    }
  }
}
