import type { Catalogue } from '../catalogue/catalogue.js'
import { ADMIN_GROUP } from '../catalogue/names.js'

/**
 * Groups whose log is still here although their context is removed, because the node crashed in between. If the change that created a
 * group is applied here, and no context has the group, a later change has removed the context.
 */
export function leftoverLogs(catalogue: Catalogue, groups: readonly number[]): number[] {
  const used = new Set(catalogue.contexts.map(({ group }) => group))
  return groups.filter(group => group !== ADMIN_GROUP && catalogue.hasSeenGroup(group) && !used.has(group))
}
