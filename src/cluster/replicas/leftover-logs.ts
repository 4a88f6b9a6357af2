import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { ADMIN_GROUP } from '../metadata/names.js'

/**
 * Groups whose log is still here although their context is removed, because the node crashed in between. If the change that created a
 * group is applied here, and no context has the group, a later change has removed the context.
 */
export function leftoverLogs(metadata: ClusterMetadata, groups: readonly number[]): number[] {
  const used = new Set(metadata.contexts.map(({ group }) => group))
  return groups.filter(group => group !== ADMIN_GROUP && metadata.hasSeenGroup(group) && !used.has(group))
}
