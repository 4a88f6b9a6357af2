/** Reads claims in the shapes that providers give them, and withholds the values that rest on an unverified email address. */

export type Claims = Readonly<Record<string, unknown>>

/** Matches a claim whose last part mentions an address, such as `emails`, `email_domain` or `https://example.com/email`. */
const EMAIL_CLAIM = /e-?mail[^./:]*$|(^|[./:])mail$/i
const EMAIL_ADDRESS = /@[^@]*\./

/** Returns the claim with this name, or else the nested claim at this dotted path. Each name may itself contain dots, as a URL does. */
export function claimAt(claims: unknown, path: string): unknown {
  if (!isObject(claims)) return undefined
  if (Object.hasOwn(claims, path)) return claims[path]
  return Object.keys(claims)
    .filter(name => path.startsWith(`${name}.`))
    .map(name => claimAt(claims[name], path.slice(name.length + 1)))
    .find(claim => claim !== undefined)
}

/** Returns the values of a claim that may name the caller or grant a role. */
export function trustedValues(claims: Claims, path: string): string[] {
  return valuesOf(claimAt(claims, path), path).filter(value => isTrusted(claims, path, value))
}

/** Returns whether the provider has verified a claim, as in `email_verified`, or undefined if it does not say. */
export function isVerified(claims: Claims, path: string): boolean | undefined {
  const stated = claimAt(claims, `${path}_verified`)
  // Cognito's UserInfo endpoint sends booleans as strings.
  if (stated !== undefined) return stated === true || stated === 'true'
  // Entra ID says instead, and only on request, that the user's tenant owns the domain of the address.
  const ownsDomain = claims.xms_edov === true || claims.xms_edov === 'true' || claims.xms_edov === '1'
  return path === 'email' && ownsDomain ? true : undefined
}

/** The issuer of Entra ID contains the tenant's ID. */
export function isFromEntraId({ iss, tid }: Claims): boolean {
  return typeof tid === 'string' && String(iss).includes(`/${tid}/`)
}

function valuesOf(claim: unknown, path: string): string[] {
  // Scopes are separated by spaces (RFC 8693 §4.2). Other values may contain spaces.
  if (typeof claim === 'string') return path === 'scope' || path === 'scp' ? claim.split(' ') : [claim]
  return [claim].flat().flatMap(item => {
    if (typeof item === 'string') return [item]
    // Zitadel maps each role to the organizations that have granted it.
    return isObject(item) ? Object.keys(item).filter(role => isObject(item[role])) : []
  })
}

/** Many providers let users enter any address, and copy it or a part of it into other claims. */
function isTrusted(claims: Claims, path: string, value: string): boolean {
  const isClaimVerified = isVerified(claims, path)
  if (isClaimVerified !== undefined) return isClaimVerified
  const email = typeof claims.email === 'string' ? claims.email : ''
  const isEmailVerified = isVerified(claims, 'email')
  if (isEmailVerified && value === email) return true
  const [address, text] = [email.toLowerCase(), value.toLowerCase()]
  // The subject is the provider's own key for the account, whatever it looks like.
  if (path === 'sub') return !(isEmailVerified === false && text === address)
  // Auth0 makes the nickname from the part before the @.
  const isCopy =
    text === address ||
    address.endsWith(`@${text}`) ||
    (path === 'nickname' && address.startsWith(`${text}@`))
  if (!isEmailVerified && (isCopy || EMAIL_CLAIM.test(path))) return false
  // Users can change their email address, or withhold it by narrowing the scope, so any other value that looks like one is unverified too.
  // The exception is a list of groups, which are often named by their addresses.
  const isListOfGroups = typeof claimAt(claims, path) !== 'string' && !EMAIL_CLAIM.test(path)
  return isListOfGroups || !EMAIL_ADDRESS.test(value)
}

function isObject(value: unknown): value is Claims {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
