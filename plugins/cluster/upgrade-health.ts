import type { Cluster } from '../../src/cluster/index.js'
import { formatList, groupBy, type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'

/** Creates the `upgrade` component of /actuator/health, which is WARN while the connected nodes run different releases. */
export function upgradeHealth({ reports }: Pick<Cluster, 'reports'>): HealthCheck {
  return {
    name: 'upgrade',
    check: () => {
      const versions = reports.versions().sort((a, b) => (a.node < b.node ? -1 : 1))
      const releases = [...groupBy(versions, ({ version }) => version)].map(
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
