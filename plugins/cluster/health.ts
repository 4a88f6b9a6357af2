import {
  type Administration,
  type Cluster,
  type Finding,
  type FollowerStatus,
  type FormationStatus,
  LAG_THRESHOLD_MS
} from '../../src/cluster/index.js'
import { formatList, type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'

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
  const { isAnswering, needsTransfer, behindEntries, behindBytes, behindMs } = follower
  const behind = `${behindEntries} entries, ${behindBytes} bytes and ${Math.round(behindMs / 1000)} s behind`
  if (!isAnswering) return behindEntries === 0 ? 'not responding' : `not responding, ${behind}`
  if (needsTransfer) return `awaits a state transfer, ${behind}`
  return behindMs < LAG_THRESHOLD_MS ? 'up to date' : behind
}

/** Creates the `upgrade` component of /actuator/health, which is WARN while the connected nodes run different releases. */
export function upgradeHealth({ reports }: Pick<Cluster, 'reports'>): HealthCheck {
  return {
    name: 'upgrade',
    check: () => {
      const versions = reports.versions().sort((a, b) => (a.node < b.node ? -1 : 1))
      const releases = [...Map.groupBy(versions, ({ version }) => version)].map(
        ([version, same]) =>
          `${formatList(same.map(({ node }) => node))} ${same.length === 1 ? 'runs' : 'run'} ${version ?? 'an earlier release'}`
      )
      const problem: Problem = {
        kind: 'upgradeUnfinished',
        severity: 'degraded',
        isClusterWide: true,
        title: 'A rolling upgrade is unfinished',
        meaning: `${releases.join('; ')}. New features stay unavailable until all nodes run the same release`,
        remedy: 'Upgrade the remaining nodes, one at a time (see docs/how-to/upgrade.md)'
      }
      return healthOf(releases.length > 1 ? [problem] : [])
    }
  }
}
