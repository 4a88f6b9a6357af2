import { type Consensus, LeaderChanges } from '../../src/consensus/index.js'
import { type Clock, type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'

/** Creates the `consensus` component of /actuator/health, which reports the state of each replication group on this node. */
export function consensusHealth(consensus: Consensus, clock: Clock): HealthCheck {
  const leaderChanges = new LeaderChanges(clock)
  return {
    name: 'consensus',
    check: () => {
      const details: Record<string, unknown> = {}
      const problems: Problem[] = []
      leaderChanges.retain(consensus.groups())
      for (const group of consensus.groups()) {
        const status = consensus.status(group)
        if (status === undefined) continue
        const { role, term, leader = null, commit, applied, failure } = status
        details[`group.${group}`] = { role, term, leader, commit, applied, ...(failure && { failure }) }
        const isChangingLeader = leaderChanges.observe(group, leader ?? undefined) !== undefined
        const hasStopped = role === 'fatal' || role === 'removed'
        if (!hasStopped && (leader !== null || isChangingLeader)) continue
        problems.push({
          kind: 'replicaUnhealthy',
          severity: 'degraded',
          symptomOf: { group },
          title: `Raft group ${group} ${hasStopped ? 'has stopped' : 'has no leader'}`,
          meaning: failure ?? 'The replica does not receive new entries',
          remedy: "Check the node's log, and its connections to the other members"
        })
      }
      return healthOf(problems, details)
    }
  }
}
