/** The roles that an application or user can hold, in one context or in all contexts. All but `BACKUP` and `ERASE` are Axon Server's. */
export const ROLES = [
  'ADMIN',
  'BACKUP',
  'CONTEXT_ADMIN',
  'DISPATCH_COMMANDS',
  'DISPATCH_QUERY',
  'ERASE',
  'MONITOR',
  'PUBLISH_EVENTS',
  'READ',
  'READ_EVENTS',
  'SUBSCRIBE_COMMAND_HANDLER',
  'SUBSCRIBE_QUERY_HANDLER',
  'TRANSFORM',
  'TRANSFORM_ADMIN',
  'USE_CONTEXT',
  'VIEW_CONFIGURATION',
  'WRITE'
] as const

export type Role = (typeof ROLES)[number]

export function isRole(name: string): name is Role {
  return (ROLES as readonly string[]).includes(name)
}
