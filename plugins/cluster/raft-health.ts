import { type Administration, type FollowerStatus, LAG_THRESHOLD_MS } from '../../src/cluster/index.js'
import type { HealthCheck } from '../../src/kernel/index.js'

/**
 * Creates the `raft` component of /actuator/health. It lists the leader of each replication group and context, because test harnesses poll
 * it until a leader appears. On a leader, it also shows the replication lag of the other members.
 */
export function raftHealth(administration: Administration): HealthCheck {
  return {
    name: 'raft',
    isSummary: true,
    check: () => {
      const groups = administration.groups()
      const contexts = administration.contexts()
      const replicas = administration.replicas()
      const details: Record<string, unknown> = {}
      for (const { name, leader } of groups) details[`${name}.leader`] = leader
      for (const { context, leader } of contexts) details[`${context}.leader`] = leader
      for (const { context, failure, followers } of replicas) {
        if (failure !== undefined) details[`${context}.damage`] = failure
        for (const follower of followers) {
          details[`${context}.follower.${follower.node}.status`] = describeFollower(follower)
        }
      }
      const isDown = contexts.length > 0 && contexts.every(({ leader }) => leader === null)
      const isHealthy = administration
        .health()
        .findings.every(({ component, contexts }) => component !== undefined || contexts.length === 0)
      return { status: isHealthy ? 'UP' : isDown ? 'DOWN' : 'WARN', details }
    }
  }
}

function describeFollower(follower: FollowerStatus): string {
  const { isAnswering, behindEntries, behindBytes, behindMs } = follower
  const behind = `${behindEntries} entries, ${behindBytes} bytes and ${Math.round(behindMs / 1000)} s behind`
  if (!isAnswering) return behindEntries === 0 ? 'not responding' : `not responding, ${behind}`
  return behindMs < LAG_THRESHOLD_MS ? 'up to date' : behind
}
