import type { Administration, ContextDescription, GroupInfo } from '../../src/cluster/index.js'
import { ServerError } from '../../src/wire/index.js'

/** Returns the context with this name. Throws AXONIQ-1302 if there is none. */
export function getContextOrThrow(administration: Administration, name: string): ContextDescription {
  const context = administration.contexts().find(({ context }) => context === name)
  if (context === undefined) throw new ServerError('AXONIQ-1302', `Context ${name} does not exist`)
  return context
}

/** Returns the replication group with this name. Throws AXONIQ-2108 if there is none. */
export function getGroupOrThrow(administration: Administration, name: string): GroupInfo {
  const group = administration.groups().find(group => group.name === name)
  if (group === undefined) throw new ServerError('AXONIQ-2108', `Replication group ${name} does not exist`)
  return group
}
