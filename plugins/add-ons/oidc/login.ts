import * as client from 'openid-client'
import {
  type LoginCallback,
  type LoginProvider,
  type LoginResult,
  ServerError
} from '../../../src/plugin-api.js'
import { boundedFetch, reasonOf } from './bounded-fetch.js'
import { type Claims, isFromEntraId } from './claims.js'
import type { Issuer } from './issuer.js'
import type { LoginOptions } from './options.js'
import { isComplete, principalOf, type Sources } from './principal.js'

/** Returns the login provider for the authorization code flow (OpenID Connect Core 1.0 §3.1), with PKCE (RFC 7636) and a nonce. */
export function codeFlow(options: LoginOptions, issuer: Issuer): LoginProvider {
  const { clientId, clientSecret, mapping } = options

  async function configure(signal: AbortSignal): Promise<client.Configuration> {
    const metadata = await issuer.metadata()
    const withSecret = options.sendsSecretInBody ? client.ClientSecretPost : client.ClientSecretBasic
    const config = new client.Configuration(
      metadata,
      clientId,
      undefined,
      clientSecret === undefined ? client.None() : withSecret(clientSecret)
    )
    config[client.customFetch] = (url, init) =>
      boundedFetch(metadata.issuer, url, { ...(init as RequestInit), signal })
    if (new URL(metadata.issuer).protocol === 'http:') client.allowInsecureRequests(config)
    return config
  }

  async function redeem({ callbackUrl, query, state, saved, signal }: LoginCallback): Promise<LoginResult> {
    const config = await configure(signal)
    const redirectUri = options.redirectUri ?? callbackUrl
    const tokens = await client.authorizationCodeGrant(config, new URL(`${redirectUri}?${query}`), {
      expectedState: state,
      expectedNonce: saved.nonce!,
      pkceCodeVerifier: saved.verifier!
    })
    const idToken = tokens.id_token!
    // `openid-client` has checked the claims, including the audience, but relies on TLS instead of the signature.
    const claims = await issuer.verify(idToken)
    let sources: Sources = [claims, await keycloakRoles(tokens.access_token, claims)]
    // Entra ID's UserInfo endpoint is skipped: it is on another host than the issuer, and returns nothing that the ID token lacks.
    const hasUserInfo = config.serverMetadata().userinfo_endpoint !== undefined && !isFromEntraId(claims)
    if (hasUserInfo && !isComplete(sources, mapping))
      sources = [...sources, await client.fetchUserInfo(config, tokens.access_token, String(claims.sub))]
    const returnUrl = new URL('../../../login?logout', redirectUri).href
    const logoutUrl = options.logsOutAtProvider
      ? client.buildEndSessionUrl(config, {
          id_token_hint: idToken,
          post_logout_redirect_uri: returnUrl,
          // Cognito has its own name for that parameter.
          ...('cognito:username' in claims && { logout_uri: returnUrl })
        }).href
      : undefined
    return { ...principalOf(sources, mapping), lifetimeMs: options.lifetimeMs, logoutUrl }
  }

  /** By default, Keycloak puts roles only into the access token. Its other claims are ignored, because the user can influence `scope`. */
  async function keycloakRoles(accessToken: string, { sub }: Claims): Promise<Claims> {
    if (!mapping.roleClaims.some(path => /^(realm|resource)_access\./.test(path))) return {}
    // An access token may be opaque.
    const claims = await issuer.verify(accessToken).catch(() => undefined)
    if (claims === undefined || claims.sub !== sub) return {}
    return { realm_access: claims.realm_access, resource_access: claims.resource_access }
  }

  return {
    name: options.id,
    label: options.label,
    async begin({ callbackUrl, state, signal }) {
      const saved = { verifier: client.randomPKCECodeVerifier(), nonce: client.randomNonce() }
      const url = client.buildAuthorizationUrl(await configure(signal), {
        ...options.parameters,
        redirect_uri: options.redirectUri ?? callbackUrl,
        scope: options.scope,
        state,
        nonce: saved.nonce,
        code_challenge: await client.calculatePKCECodeChallenge(saved.verifier),
        code_challenge_method: 'S256'
      })
      return { url: url.href, saved }
    },
    finish: callback => redeem(callback).catch(error => Promise.reject(explain(error)))
  }
}

/** Returns an error whose message gives the reason, since only the message is logged. */
function explain(error: unknown): Error {
  if (error instanceof ServerError) return error
  if (error instanceof client.AuthorizationResponseError && error.error === 'access_denied')
    return new ServerError('AXONIQ-1001', 'the identity provider denied access')
  if (error instanceof client.AuthorizationResponseError || error instanceof client.ResponseBodyError)
    return new Error(`the identity provider returned the error ${error.error}`)
  if (error instanceof client.WWWAuthenticateChallengeError)
    return new Error('the identity provider rejected the client. Check its ID and secret')
  return new Error(reasonOf(error))
}
