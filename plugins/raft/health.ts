import type { Consensus } from '../../src/consensus/index.js'
import type { HealthCheck } from '../../src/kernel/index.js'

/** Creates the `consensus` component of /actuator/health, which reports the state of each replication group on this node. */
export function consensusHealth(consensus: Consensus): HealthCheck {
  return {
    name: 'consensus',
    check: () => {
      const details: Record<string, unknown> = {}
      let isHealthy = true
      for (const group of consensus.groups()) {
        const status = consensus.status(group)
        if (status === undefined) continue
        const { role, term, leader = null, commit, applied, failure } = status
        details[`group.${group}`] = { role, term, leader, commit, applied, ...(failure && { failure }) }
        if (leader === null || role === 'fatal' || role === 'removed') isHealthy = false
      }
      return { status: isHealthy ? 'UP' : 'WARN', details }
    }
  }
}
