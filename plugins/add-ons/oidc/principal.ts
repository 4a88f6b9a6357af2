import { type Principal, ServerError } from '../../../src/plugin-api.js'
import { type Claims, claimAt, isFromEntraId, isVerified, trustedValues } from './claims.js'

export interface ClaimMapping {
  readonly nameClaim: string
  readonly roleClaims: readonly string[]
  /** The roles that each value of a role claim grants. Other values grant nothing, even if they spell a role. */
  readonly roles: ReadonlyMap<string, readonly string[]>
}

/**
 * The claims of a token, followed by others about its subject, such as UserInfo. They are never merged, or the `email_verified` of one could
 * vouch for the `email` of another.
 */
export type Sources = readonly [Claims, ...Claims[]]

/** Distinguishes the caller from a registered user or application of the same name, in the audit log and in interceptors. */
const NAME_PREFIX = 'oidc:'
const NAME_CHARACTERS_MAX = 250
const PRINTABLE = /^\P{C}+$/u
const GROUP_OVERAGE =
  '. The provider has left out the groups, because there are too many. Use app roles, or send only the groups that are assigned to the application'

/** Maps verified claims to a caller. Throws AXONIQ-1001 if they yield no name or no role. */
export function principalOf(sources: Sources, mapping: ClaimMapping): Principal {
  const { nameClaim, roleClaims } = mapping
  const name = nameIn(sources, nameClaim) ?? substituteName(sources, nameClaim)
  if (name === undefined || name.length > NAME_CHARACTERS_MAX || !PRINTABLE.test(name))
    throw new ServerError('AXONIQ-1001', `the claim ${nameClaim} is missing, unverified or not a valid name`)
  const values = roleValuesIn(sources, roleClaims)
  const roles = values.flatMap(value => mapping.roles.get(value) ?? [])
  // A public provider authenticates anyone, and even a caller without roles could use some routes.
  if (roles.length === 0) {
    const hasOverage = (claimAt(sources[0], '_claim_names.groups') ?? sources[0].hasgroups) !== undefined
    throw new ServerError(
      'AXONIQ-1001',
      `${name} has no role: myelin.oidc.roles maps none of the values [${values.join(', ')}] of the claims ${roleClaims.join(', ')}${hasOverage ? GROUP_OVERAGE : ''}`
    )
  }
  return { name: NAME_PREFIX + name, roles }
}

/** Returns whether the claims yield the configured name and at least one role. */
export function isComplete(sources: Sources, { nameClaim, roleClaims, roles }: ClaimMapping): boolean {
  const hasRole = roleValuesIn(sources, roleClaims).some(value => roles.has(value))
  return hasRole && nameIn(sources, nameClaim) !== undefined
}

function nameIn(sources: readonly Claims[], path: string): string | undefined {
  return withText(sources, path).flatMap(claims => trustedValues(claims, path))[0]
}

/** Returns the provider's ID of the account, for a name claim with an email address that the provider neither confirms nor denies. */
function substituteName(sources: Sources, nameClaim: string): string | undefined {
  const [token] = sources
  if (sources.some(claims => isVerified(claims, nameClaim) === false)) return undefined
  // Entra ID's users may have no email address at all. Its `sub` differs for each application, whereas administrators can look up `oid`.
  if (isFromEntraId(token)) return nameIn([token], 'oid') ?? nameIn([token], 'sub')
  const subject = withText(sources, nameClaim).length > 0 ? nameIn([token], 'sub') : undefined
  // A subject that is an address could collide with the name of that address's owner.
  return subject?.includes('@') ? undefined : subject
}

function withText(sources: readonly Claims[], path: string): Claims[] {
  return sources.filter(claims => typeof claimAt(claims, path) === 'string')
}

function roleValuesIn(sources: Sources, paths: readonly string[]): string[] {
  return [...new Set(sources.flatMap(claims => paths.flatMap(path => trustedValues(claims, path))))]
}
