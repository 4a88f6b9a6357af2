import { decodeJwt, type JWTPayload } from 'jose'
import {
  type Authenticator,
  type Clock,
  type Logger,
  type Principal,
  ServerError
} from '../../../src/plugin-api.js'
import type { Issuer } from './issuer.js'
import type { OidcOptions } from './options.js'
import { principalOf } from './principal.js'

/** Returns the authenticator for access tokens in JWT format, sent as `AxonIQ-Access-Token` or as bearer tokens (RFC 6750). */
export function bearerAuthenticator(
  options: OidcOptions,
  issuer: Issuer,
  clock: Clock,
  log: Logger
): Authenticator {
  async function verify(jwt: string, { exp }: JWTPayload): Promise<Principal> {
    const remainingMs = () => (typeof exp === 'number' ? exp * 1000 - clock.now() : 0)
    try {
      // This needs no keys, so an expired token is rejected even while the provider is down.
      if (remainingMs() <= 0)
        throw new ServerError('AXONIQ-1001', 'the token has expired, or has no exp claim')
      const claims = await issuer.verify(jwt)
      requireAudience(claims, options.audience)
      requireBearerToken(claims, options.login?.clientId)
      return { ...principalOf([claims], options.mapping), lifetimeMs: remainingMs() }
    } catch (error) {
      // Anyone can send tokens, so the reason is neither returned nor logged by default.
      if (error instanceof ServerError) log.debug({ reason: error.message }, 'rejected a bearer token')
      throw error
    }
  }

  return {
    name: 'oidc',
    authenticate({ token, authorization }) {
      const jwt = token || authorization?.match(/^bearer +(\S+)$/i)?.[1]
      const unverified = jwt ? tryDecode(jwt) : undefined
      if (!jwt || unverified === undefined) return undefined
      if (unverified.iss === options.issuer) return verify(jwt, unverified)
      log.debug({ reason: `its issuer is not ${options.issuer}` }, 'ignored a bearer token')
      return undefined
    }
  }
}

function requireAudience({ aud, token_use, client_id }: JWTPayload, accepted: readonly string[]): void {
  // Cognito's access tokens have no audience, and name the client that they were issued to.
  const audience = [aud === undefined && token_use === 'access' ? client_id : aud].flat()
  if (!accepted.some(name => audience.includes(name)))
    throw new ServerError('AXONIQ-1001', 'its aud claim has no value of myelin.oidc.audience')
}

/** A provider signs several kinds of token with the same keys, and their audiences may overlap (RFC 8725 §2.8). */
function requireBearerToken(claims: JWTPayload, dashboardId: string | undefined): void {
  const reject = (reason: string) => new ServerError('AXONIQ-1001', reason)
  const isFromLogin =
    'nonce' in claims && dashboardId !== undefined && [claims.aud].flat().includes(dashboardId)
  // Cognito marks its ID tokens with `token_use`, and Keycloak with `typ`.
  const isMarked = claims.token_use === 'id' || claims.typ === 'ID'
  if (isFromLogin || isMarked || 'at_hash' in claims || 'c_hash' in claims) throw reject('it is an ID token')
  if ('events' in claims) throw reject('it is a logout token or another security event')
  if ('cnf' in claims) throw reject('it requires a proof of possession, which Myelin does not check')
}

function tryDecode(jwt: string): JWTPayload | undefined {
  try {
    return decodeJwt(jwt)
  } catch {
    return undefined
  }
}
