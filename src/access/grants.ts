import {
  CallRights,
  isRole,
  OPERATIONS,
  type Operation,
  ROLES,
  type Role,
  ServerError
} from '../wire/index.js'

/** The wildcard context. Its grants apply to all contexts, including future ones. */
export const ALL_CONTEXTS = '*'
const ADMIN_CONTEXT = '_admin'
/** Cluster-wide roles, which take effect only if they are granted in `_admin`. */
const CLUSTER_ROLES: ReadonlySet<Role> = new Set<Role>(['ADMIN', 'BACKUP', 'VIEW_CONFIGURATION'])

/** The roles that a caller has in one context, or in all contexts. */
export interface Grant {
  readonly context: string
  readonly roles: readonly Role[]
}

export type Grants = readonly Grant[]

/** Parses entries of the form `ROLE@context`, or `ROLE` for all contexts. Throws AXONIQ-2510 for an unknown role. */
export function parseGrants(texts: readonly string[]): Grants {
  const byContext = new Map<string, Set<Role>>()
  for (const text of texts) {
    const [name = '', context = ALL_CONTEXTS] = splitAtFirst(text.trim(), '@')
    const known = byContext.get(context) ?? new Set<Role>()
    byContext.set(context, known.add(parseRole(name)))
  }
  return [...byContext]
    .map(([context, roles]) => ({ context, roles: [...roles].sort() }))
    .sort((a, b) => (a.context < b.context ? -1 : 1))
}

/** Merges entries for the same context; an empty context means all contexts. Throws AXONIQ-2510 for an unknown role. */
export function mergeGrants(
  given: readonly { readonly context: string; readonly roles: readonly string[] }[]
): Grants {
  return parseGrants(given.flatMap(({ context, roles }) => roles.map(role => `${role}@${context || '*'}`)))
}

/** Formats grants as a sorted list of `ROLE@context`. */
export function formatGrants(grants: Grants): string[] {
  return grants.flatMap(({ context, roles }) => roles.map(role => `${role}@${context}`)).sort()
}

/** Returns whether the grants permit the operation in `context`. If `context` is undefined, permission in any one context is enough. */
export function allows(grants: Grants, operation: Operation, context: string | undefined): boolean {
  if (operation === 'OPEN' || (operation === 'AUTHENTICATED' && context === undefined)) return true
  if (operation === 'AUTHENTICATED') return canViewContext(grants, context!)
  const required: readonly Role[] = OPERATIONS[operation]
  return required.some(role => has(grants, role, CLUSTER_ROLES.has(role) ? ADMIN_CONTEXT : context))
}

/** Returns whether the caller may see the context in listings. That requires a role in it, or a cluster-wide one. */
export function canViewContext(grants: Grants, context: string): boolean {
  const hasRole = grants.some(grant => grant.context === context || grant.context === ALL_CONTEXTS)
  return hasRole || [...CLUSTER_ROLES].some(role => has(grants, role, ADMIN_CONTEXT))
}

export function isAdministrator(grants: Grants): boolean {
  return has(grants, 'ADMIN', ADMIN_CONTEXT)
}

function has(grants: Grants, role: Role, context: string | undefined): boolean {
  const matches = (name: string) => context === undefined || name === context || name === ALL_CONTEXTS
  return grants.some(grant => matches(grant.context) && grant.roles.includes(role))
}

function parseRole(name: string): Role {
  if (isRole(name)) return name
  throw new ServerError('AXONIQ-2510', `Unknown role "${name}". Valid roles are ${ROLES.join(', ')}`)
}

function splitAtFirst(text: string, separator: string): string[] {
  const at = text.indexOf(separator)
  return at < 0 ? [text] : [text.slice(0, at), text.slice(at + 1)]
}

/** Returns the rights of a caller inside the server, whose roles never change. Throws AXONIQ-2510 for an unknown role. */
export function rightsOfRoles(name: string, roles: readonly string[]): CallRights {
  const grants = parseGrants(roles)
  const may = (_identity: unknown, operation: Operation, context: string | undefined) =>
    allows(grants, operation, context)
  const check = (identity: unknown, operation: Operation, context: string | undefined) => {
    if (may(identity, operation, context)) return
    const required =
      operation in OPERATIONS ? OPERATIONS[operation as keyof typeof OPERATIONS].join(', ') : 'any'
    throw new ServerError(
      'AXONIQ-1001',
      `${name} is not authorized for ${operation} in context ${context ?? 'any'}. The plugin must declare one of these roles: ${required}`
    )
  }
  return new CallRights({ may, check, hold: () => () => {} }, { id: name, name, roles }, 'AUTHENTICATED')
}
