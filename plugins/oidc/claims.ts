import { type Principal, ServerError } from '../../src/plugin-api.js'

export type Claims = Readonly<Record<string, unknown>>

export interface ClaimMapping {
  readonly nameClaim: string
  readonly roleClaims: readonly string[]
  /** The roles that each value of a role claim grants. Other values grant nothing, even if they spell a role. */
  readonly roles: ReadonlyMap<string, readonly string[]>
}

/** Distinguishes the caller from a registered user or application of the same name, in the audit log and in interceptors. */
const NAME_PREFIX = 'oidc:'
const NAME_CHARACTERS_MAX = 250
const PRINTABLE = /^\P{C}+$/u

/** Maps verified claims to a caller. Throws AXONIQ-1001 if they yield no name or no role. */
export function principalOf(claims: Claims, mapping: ClaimMapping): Principal {
  const { nameClaim, roleClaims } = mapping
  const name = claimAt(claims, nameClaim)
  if (typeof name !== 'string' || name.length > NAME_CHARACTERS_MAX || !PRINTABLE.test(name))
    throw new ServerError('AXONIQ-1001', `the claim ${nameClaim} is missing, unverified or not a valid name`)
  const values = roleClaims.flatMap(path => valuesOf(claims, path))
  const roles = values.flatMap(value => mapping.roles.get(value) ?? [])
  // A public provider authenticates anyone, and even a caller without roles could use some routes.
  if (roles.length === 0)
    throw new ServerError(
      'AXONIQ-1001',
      `${name} has no role: myelin.oidc.roles maps none of the values [${values.join(', ')}] of the claims ${roleClaims.join(', ')}`
    )
  return { name: NAME_PREFIX + name, roles }
}

/** Returns whether the claims include the name claim and at least one role claim. */
export function isComplete(claims: Claims, { nameClaim, roleClaims }: ClaimMapping): boolean {
  const has = (path: string) => claimAt(claims, path) !== undefined
  return has(nameClaim) && roleClaims.some(has)
}

function valuesOf(claims: Claims, path: string): string[] {
  const claim = claimAt(claims, path)
  // Scopes are separated by spaces (RFC 8693 §4.2). Other values may contain spaces.
  if (typeof claim === 'string') return path === 'scope' || path === 'scp' ? claim.split(' ') : [claim]
  return Array.isArray(claim) ? claim.filter(value => typeof value === 'string') : []
}

/** Returns the claim with this name, which may be a URL, or else the nested claim at this dotted path. */
function claimAt(claims: Claims, path: string): unknown {
  // Many providers let users enter any address.
  if (path === 'email' && claims.email_verified !== true) return undefined
  return (
    claims[path] ??
    path.split('.').reduce<unknown>((parent, key) => (parent as Claims | undefined)?.[key], claims)
  )
}
