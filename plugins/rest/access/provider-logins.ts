import { randomBytes } from 'node:crypto'
import {
  clientNetworkKey,
  type LoginProvider,
  LogRateLimiter,
  PendingAuthLimiter
} from '../../../src/access/index.js'
import {
  type Clock,
  diagnostic,
  gauge,
  type Logger,
  type Measurement,
  TIMED_OUT,
  withTimeout
} from '../../../src/kernel/index.js'
import {
  type AccessGate,
  type HttpRequest,
  type HttpResponse,
  type HttpRoute,
  html,
  type Identity,
  type LoginLink,
  ServerError
} from '../../../src/wire/index.js'
import { HTML_RESPONSE_DOC, pageResponse, redirect } from '../page-route.js'
import { LoginCookie } from './login-cookie.js'
import type { Sessions } from './sessions.js'

export interface ProviderLoginOptions {
  readonly gate: AccessGate
  readonly sessions: Sessions
  readonly contextPath: string
  readonly clock: Clock
  readonly audit: Logger
}

// These are Spring Security's paths, so a client that was registered for Axon Server keeps its redirect URI.
const BEGIN_PATH = 'oauth2/authorization'
const CALLBACK_PATH = 'login/oauth2/code'
// Redirects are relative, because a proxy may serve the node under another path.
const ROOT_FROM_BEGIN = '../../'
const ROOT_FROM_CALLBACK = '../../../'

const DEADLINE_MS = 10_000
const PENDING_LIMITS = { totalMax: 100, perNetworkMax: 20 }
/** Together, these two limits keep the cookie below the 4,096 bytes that browsers store. */
const SAVED_BYTES_MAX = 1000
const VIEW = /^[!#-[\]-~]{1,1500}$/
const REASON_CHARACTERS_MAX = 500
const FAILURE_KEYS: Readonly<Record<string, string>> = { 'AXONIQ-1001': 'denied', 'AXONIQ-1900': 'busy' }

/** Runs browser logins through the `LoginProvider`s. */
export class ProviderLogins {
  readonly links: readonly LoginLink[]
  readonly #cookie: LoginCookie
  readonly #pending = new PendingAuthLimiter(PENDING_LIMITS)
  readonly #lines: LogRateLimiter
  readonly #logoutUrls = new WeakMap<Identity, string>()

  constructor(
    private readonly providers: readonly LoginProvider[],
    private readonly options: ProviderLoginOptions
  ) {
    for (const { name } of providers) {
      if (!/^[\w-]+$/.test(name))
        throw new Error(
          `The name of the login provider "${name}" may contain only letters, digits, "-" and "_"`
        )
      if (options.gate.acceptLogin === undefined)
        throw new Error(
          `The login provider ${name} needs an AccessGate that implements acceptLogin, such as that of access-control`
        )
    }
    this.links = providers.map(({ name, label }) => ({ label, href: `${BEGIN_PATH}/${name}` }))
    this.#cookie = new LoginCookie(options.clock, options.sessions)
    this.#lines = new LogRateLimiter(options.clock)
  }

  routes(): HttpRoute[] {
    const common = { method: 'GET', operation: 'OPEN' } as const
    const group = 'Access control'
    return this.providers.flatMap((provider): HttpRoute[] => [
      {
        ...common,
        path: `/${BEGIN_PATH}/${provider.name}`,
        description: {
          group,
          summary: `Log in with ${provider.label}`,
          answers: { 302: { description: 'Redirects to the provider, or back to the login page' } }
        },
        handle: request => this.#begin(provider, request)
      },
      {
        ...common,
        path: `/${CALLBACK_PATH}/${provider.name}`,
        description: {
          group,
          summary: `Finish a login with ${provider.label}`,
          answers: {
            200: HTML_RESPONSE_DOC,
            302: { description: 'Redirects to the login page if the login failed' }
          }
        },
        handle: request => this.#finish(provider, request)
      }
    ])
  }

  *measurements(): Iterable<Measurement> {
    if (this.providers.length === 0) return
    yield diagnostic(
      gauge(
        'myelin.http.logins.pending',
        'Requests that are waiting for a login provider',
        this.#pending.total
      )
    )
  }

  /** Returns the page that continues a logout at the user's provider, or undefined if the provider did not ask for that. */
  logoutPage(identity: Identity | undefined, headers: Headers): HttpResponse<never> | undefined {
    const url = identity && this.#logoutUrls.get(identity)
    return url === undefined ? undefined : continuePage(url, headers)
  }

  async #begin(provider: LoginProvider, request: HttpRequest): Promise<HttpResponse> {
    const state = randomBytes(24).toString('base64url')
    const callbackUrl = this.#callbackUrl(provider, request)
    try {
      const { url, saved = {} } = await this.#call(request, signal =>
        provider.begin({ callbackUrl, state, signal })
      )
      if (Buffer.byteLength(JSON.stringify(saved)) > SAVED_BYTES_MAX)
        throw new Error(`the provider saved more than ${SAVED_BYTES_MAX} bytes`)
      const cookie = this.#cookie.set(request, {
        provider: provider.name,
        state,
        saved,
        view: viewOf(request)
      })
      return redirect(url, { 'Set-Cookie': cookie, 'Cache-Control': 'no-store' })
    } catch (error) {
      return this.#failed(provider, request, ROOT_FROM_BEGIN, error)
    }
  }

  async #finish(provider: LoginProvider, request: HttpRequest): Promise<HttpResponse> {
    const { query, from } = request
    const login = this.#cookie.get(request)
    // Without this check, an attacker could send a victim to the callback of the attacker's own login (login CSRF).
    if (login?.provider !== provider.name || login.state !== query.get('state')) {
      const reason = login
        ? 'the state does not match'
        : 'the login cookie is missing, has expired, or comes from another node'
      return this.#failed(provider, request, ROOT_FROM_CALLBACK, reason, 'expired')
    }
    const { state, saved, view } = login
    const callbackUrl = this.#callbackUrl(provider, request)
    try {
      const user = await this.#call(request, signal =>
        provider.finish({ callbackUrl, state, signal, query, saved })
      )
      const identity = this.options.gate.acceptLogin!(provider.name, user, from)
      if (user.logoutUrl !== undefined) this.#logoutUrls.set(identity, user.logoutUrl)
      const cookies = [this.options.sessions.start(request, identity), this.#cookie.clear(request)]
      return continuePage(`${ROOT_FROM_CALLBACK}${view}`, { 'Set-Cookie': cookies })
    } catch (error) {
      return this.#failed(provider, request, ROOT_FROM_CALLBACK, error)
    }
  }

  #callbackUrl({ name }: LoginProvider, { protocol, host }: HttpRequest): string {
    return `${protocol}://${host}${this.options.contextPath}/${CALLBACK_PATH}/${name}`
  }

  /** Calls a provider with a timeout. Throws AXONIQ-1900 if too many calls are in progress. */
  async #call<T>(request: HttpRequest, run: (signal: AbortSignal) => T | Promise<T>): Promise<T> {
    const network = clientNetworkKey(request.from)
    this.#pending.check(network)
    // The request's signal is aborted once the response is complete, which covers the timeout.
    const outcome = withTimeout({ clock: this.options.clock, timeoutMs: DEADLINE_MS }, () =>
      run(request.signal)
    )
    const result = await this.#pending.count(network, outcome)
    if (result === TIMED_OUT) throw new Error(`timed out after ${DEADLINE_MS} ms`)
    return result
  }

  /** Returns to the login page. Only the error's message is logged, because its cause may hold tokens. */
  #failed(
    { name }: LoginProvider,
    { from }: HttpRequest,
    root: string,
    error: unknown,
    key = failureKey(error)
  ): HttpResponse {
    const line = this.#lines.next(clientNetworkKey(from))
    const reason = String(error instanceof Error ? error.message : error).slice(0, REASON_CHARACTERS_MAX)
    if (line !== undefined)
      this.options.audit.warn({ ...line, from, provider: name, reason }, '[<anonymous>] login failed')
    return redirect(`${root}login?${key}`)
  }
}

type Headers = HttpResponse['headers']

/** Returns the key of the message that the login page shows. */
function failureKey(error: unknown): string {
  return (error instanceof ServerError && FAILURE_KEYS[error.code]) || 'failed'
}

/** Returns the fragment to open after the login. Being only a fragment, it cannot lead to another site. */
function viewOf({ query, headers }: HttpRequest): string {
  const view = query.get('view') ?? ''
  // Another site must not be able to open a view of its choice, such as a search, with the user's session.
  const isOwnLink = (headers['sec-fetch-site'] ?? 'same-origin') === 'same-origin'
  return isOwnLink && VIEW.test(view) ? `#${view}` : ''
}

/**
 * Returns a page that navigates to `url`. A redirect would not do. After a login, it would continue the provider's cross-site navigation,
 * and the browser would withhold the `SameSite=Strict` session cookie. After a logout, `form-action 'self'` would block it.
 */
function continuePage(url: string, headers: Headers): HttpResponse<never> {
  const page = pageResponse(
    "default-src 'none'; base-uri 'none'; frame-ancestors 'none'",
    html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="color-scheme" content="light dark">
<meta http-equiv="refresh" content="0; url=${url}">
<title>Redirecting</title>
<a href="${url}">Continue</a>
</html>
`.text
  )
  // The callback's URL contains the authorization code.
  return { ...page, headers: { ...page.headers, ...headers, 'Referrer-Policy': 'no-referrer' } }
}
