import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomUUID
} from 'node:crypto'
import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import { type JWTPayload, SignJWT } from 'jose'
import Provider from 'oidc-provider'
import type { Test } from 'tap'
import { listen } from '../../../support/http-servers.js'

export const AUDIENCE = 'urn:myelin'
export const CLIENT_SECRET = 'the-client-secret-of-the-dashboard'
export const REGISTRATION = 'spring.security.oauth2.client.registration.oidcclient'
const GROUPS: Readonly<Record<string, string[]>> = { ann: ['operators', 'staff'], eve: ['ADMIN'] }

export interface SigningKey {
  readonly kid: string
  readonly privateKey: KeyObject
  readonly publicKey: KeyObject
}

export function newKey(): SigningKey {
  // A generated KeyObject shares a lock with the job that made it. If that job is collected during an export as JWK, Node.js can deadlock.
  const { privateKey: pem } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' }
  })
  return { kid: randomUUID(), privateKey: createPrivateKey(pem), publicKey: createPublicKey(pem) }
}

/** A real OpenID provider. It is on 127.0.0.1, which for a browser is another site than the `localhost` of a node. */
export class IdentityProvider {
  url = ''
  /** The published keys. The first one signs. */
  keys = [newKey()]
  /** The paths of all requests. */
  readonly requests: string[] = []
  /** Handles requests in the provider's stead, to simulate a fault. */
  fault: RequestListener | undefined
  #provider!: Provider
  #dashboardUrl = 'http://localhost'

  static async start(t: Test): Promise<IdentityProvider> {
    const provider = new IdentityProvider()
    provider.url = await listen(t, (request, response) => void provider.#handle(request, response))
    provider.#restart()
    return provider
  }

  /** Returns the properties of a node that accepts this provider's tokens and logins. */
  properties(): Record<string, string> {
    return {
      'myelin.plugins': '+oidc',
      'myelin.oidc.audience': AUDIENCE,
      'myelin.oidc.roles.shops': 'USE_CONTEXT@default',
      'myelin.oidc.roles.operators': 'ADMIN,READ_EVENTS@default',
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.enterprise.oauth2.enabled': 'true',
      'axoniq.axonserver.enterprise.oauth2.mode': 'oidc',
      'axoniq.axonserver.enterprise.oauth2.username-map.oidcclient': 'email',
      [`${REGISTRATION}.client-id`]: 'dashboard',
      [`${REGISTRATION}.client-secret`]: CLIENT_SECRET,
      [`${REGISTRATION}.client-name`]: 'Example ID',
      [`${REGISTRATION}.provider`]: 'keycloak',
      'spring.security.oauth2.client.provider.keycloak.issuer-uri': this.url
    }
  }

  registerDashboard(url: string): void {
    this.#dashboardUrl = url
    this.#restart()
  }

  publish(...keys: SigningKey[]): void {
    this.keys = keys
    this.#restart()
  }

  goDown(): void {
    this.fault = request => request.socket.destroy()
  }

  /** Requests an access token for the application `shop`, with the client credentials grant. */
  async accessToken(resource = AUDIENCE): Promise<string> {
    const body = new URLSearchParams({ grant_type: 'client_credentials', resource })
    const response = await fetch(`${this.url}/token`, {
      method: 'POST',
      body,
      headers: { Authorization: `Basic ${btoa('shop:shop')}` }
    })
    return ((await response.json()) as { access_token: string }).access_token
  }

  /** Signs a token that the provider would not issue. It is valid, except for the given changes. */
  craft(
    claims: Record<string, unknown>,
    { kid, privateKey } = this.keys[0]!,
    alg = 'RS256'
  ): Promise<string> {
    const valid: JWTPayload = {
      iss: this.url,
      aud: AUDIENCE,
      sub: 'shop',
      roles: ['shops'],
      exp: Date.now() / 1000 + 3600
    }
    return new SignJWT({ ...valid, ...claims }).setProtectedHeader({ alg, kid }).sign(privateKey)
  }

  /** Logs in as a browser would, starting at an authorization URL. Returns the callback URL to which the provider redirects. */
  async authorize(authorizationUrl: string, user: string): Promise<URL> {
    const cookies = new Map<string, string>()
    let url = new URL(authorizationUrl)
    for (let redirects = 0; url.origin === this.url && redirects < 10; redirects++) {
      if (url.pathname.startsWith('/interaction/')) url.searchParams.set('user', user)
      const response = await fetch(url, {
        redirect: 'manual',
        headers: { Cookie: [...cookies.values()].join('; ') }
      })
      for (const cookie of response.headers.getSetCookie())
        cookies.set(cookie.split('=')[0]!, cookie.split(';')[0]!)
      if (!response.headers.has('location')) throw new Error(`the provider returned ${await response.text()}`)
      url = new URL(response.headers.get('location')!, url)
    }
    return url
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { pathname, searchParams } = new URL(request.url!, this.url)
    this.requests.push(pathname)
    if (this.fault !== undefined) return this.fault(request, response)
    if (!pathname.startsWith('/interaction/')) return this.#provider.callback()(request, response)
    // The provider's own development pages load fonts from the internet.
    const accountId = searchParams.get('user')
    if (accountId === null)
      return void response
        .setHeader('Content-Type', 'text/html')
        .end('<form><input name="user" aria-label="Account"><button>Sign in</button></form>')
    if (accountId === 'nobody')
      return this.#provider.interactionFinished(request, response, { error: 'access_denied' })
    const grant = new this.#provider.Grant({ accountId, clientId: 'dashboard' })
    grant.addOIDCScope('openid profile email')
    await this.#provider.interactionFinished(request, response, {
      login: { accountId },
      consent: { grantId: await grant.save() }
    })
  }

  #restart(): void {
    this.#provider = new Provider(this.url, {
      jwks: {
        keys: this.keys.map(({ kid, privateKey }) => ({ ...privateKey.export({ format: 'jwk' }), kid }))
      },
      cookies: { keys: ['test'] },
      clients: [
        { client_id: 'shop', client_secret: 'shop', grant_types: ['client_credentials'], response_types: [] },
        {
          client_id: 'dashboard',
          client_secret: CLIENT_SECRET,
          redirect_uris: [`${this.#dashboardUrl}/login/oauth2/code/oidcclient`],
          post_logout_redirect_uris: [`${this.#dashboardUrl}/login?logout`]
        }
      ],
      pkce: { required: () => true },
      claims: { email: ['email', 'email_verified'], profile: ['groups'] },
      findAccount: (_context, sub) => ({
        accountId: sub,
        claims: () =>
          sub === 'impostor'
            ? { sub, email: 'ann@example.com', email_verified: false, groups: GROUPS.ann }
            : { sub, email: `${sub}@example.com`, email_verified: true, groups: GROUPS[sub] }
      }),
      extraTokenClaims: () => ({ roles: ['shops'] }),
      renderError: (context, { error }) => {
        context.body = error
      },
      ttl: {
        AccessToken: 600,
        ClientCredentials: 3600,
        Grant: 600,
        IdToken: 600,
        Interaction: 600,
        Session: 600
      },
      features: {
        devInteractions: { enabled: false },
        clientCredentials: { enabled: true },
        resourceIndicators: {
          getResourceServerInfo: (_context, audience) => ({ scope: '', audience, accessTokenFormat: 'jwt' })
        },
        rpInitiatedLogout: {
          logoutSource: (context, form) => {
            context.body = `<html>${form}<button form="op.logoutForm" name="logout" value="yes">Sign out</button>`
          }
        }
      }
    })
  }
}
