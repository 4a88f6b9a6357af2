import type { RefusalReason } from '../../../src/access/index.js'
import { Type } from '../../../src/api/index.js'
import {
  type AccessGate,
  type BrowserPages,
  defineRoute,
  type HttpRoute,
  html,
  ServerError
} from '../../../src/wire/index.js'
import { HTML_RESPONSE_DOC, pageResponse, redirect } from '../page-route.js'
import { CROSS_ORIGIN_MESSAGE, mayBeCrossOrigin } from './browser-checks.js'
import type { ProviderLogins } from './provider-logins.js'
import type { Sessions } from './sessions.js'

const POLICY =
  "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
const MESSAGES: ReadonlyMap<string, string> = new Map([
  ['error', 'Invalid user name or password.'],
  [
    'wait',
    'There have been too many failed logins for this user or from your address, so the password was not checked. Try again in a minute.'
  ],
  ['busy', 'The server is busy with other logins, so the password was not checked. Try again in a moment.'],
  ['origin', CROSS_ORIGIN_MESSAGE],
  ['expired', 'The login took too long, or was not started in this browser on this node. Try again.'],
  [
    'denied',
    'Your account has no access to this server. An administrator can find the reason in the audit log.'
  ],
  [
    'failed',
    'The login through the identity provider failed. Try again, or ask an administrator to check the audit log.'
  ],
  ['logout', 'You are logged out.']
])

const COMMON = { operation: 'OPEN', group: 'Access control' } as const

type LoginPage = Pick<BrowserPages, 'policy' | 'login'>

/** Returns the routes with which browsers log in and out. */
export function loginRoutes(
  pages: LoginPage,
  gate: AccessGate,
  sessions: Sessions,
  providers?: ProviderLogins
): HttpRoute[] {
  return [
    ...(providers?.routes() ?? []),
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/login',
      summary: 'Show the login page',
      responses: { 200: HTML_RESPONSE_DOC },
      handle({ url }) {
        const [reason = ''] = new URLSearchParams(url.split('?')[1]).keys()
        return pageResponse(pages.policy, pages.login(MESSAGES.get(reason) ?? '', providers?.links ?? []))
      }
    }),
    defineRoute({
      ...COMMON,
      method: 'POST',
      path: '/login',
      // The gate records logins. The status would not tell whether this one has succeeded.
      audit: false,
      summary: 'Log in',
      bodyType: 'application/x-www-form-urlencoded',
      body: Type.Object(
        { username: Type.String(), password: Type.String() },
        { description: 'The login form', examples: [{ username: 'operator', password: '' }] }
      ),
      responses: {
        302: { description: 'Redirects to the dashboard with a session cookie, or back to the login page' }
      },
      async handle(request) {
        if (mayBeCrossOrigin('POST', request.headers)) return redirect('login?origin')
        const form = new URLSearchParams(request.text)
        try {
          const identity = await gate.login(
            form.get('username') ?? '',
            form.get('password') ?? '',
            request.from
          )
          return redirect('./', { 'Set-Cookie': sessions.start(request, identity) })
        } catch (error) {
          if (!(error instanceof ServerError)) throw error
          return redirect(`login?${messageKey(error)}`)
        }
      }
    }),
    ...(['GET', 'POST'] as const).map(method =>
      defineRoute({
        ...COMMON,
        method,
        path: '/logout',
        audit: true,
        summary: 'Log out',
        responses: {
          302: {
            description:
              'Redirects to the login page. After single sign-on, a page may continue to the provider instead'
          }
        },
        handle(request) {
          // The cookie is also sent by a page on another port of the same host.
          if (mayBeCrossOrigin(method, request.headers)) return redirect('./')
          const identity = sessions.identityOf(request)
          const cookie = sessions.end(request)
          const headers = cookie === undefined ? {} : { 'Set-Cookie': cookie }
          return providers?.logoutPage(identity, headers) ?? redirect('login?logout', headers)
        }
      })
    )
  ]
}

/** Returns the route that describes the caller. It exists even if access control is off. */
export function currentUserRoute(): HttpRoute {
  return defineRoute({
    ...COMMON,
    method: 'GET',
    path: '/v1/public/user',
    operation: 'AUTHENTICATED',
    summary: 'Get the current user',
    responses: {
      200: {
        description: 'The response is empty if access control is off',
        schema: Type.Object({
          user: Type.String({ examples: ['operator'] }),
          roles: Type.Array(Type.String({ examples: ['MONITOR@default'] })),
          adminUser: Type.Boolean(),
          readOnlyAdminUser: Type.Boolean()
        })
      }
    },
    handle({ rights: { isIdentified, identity, roles } }) {
      if (!isIdentified) return {}
      const has = (role: string) => [role, `${role}@*`, `${role}@_admin`].some(text => roles.includes(text))
      return {
        json: {
          user: identity.name,
          roles,
          adminUser: has('ADMIN'),
          readOnlyAdminUser: has('VIEW_CONFIGURATION')
        }
      }
    }
  })
}

/** Returns the key in `MESSAGES` that explains a failed login. */
function messageKey({ code, cause }: ServerError): string {
  if (cause === ('too many attempts' satisfies RefusalReason)) return 'wait'
  return code === 'AXONIQ-1900' ? 'busy' : 'error'
}

/** Returns the login page for a server without the `dashboard` plugin. */
export function plainLoginPage(product: string): LoginPage {
  return {
    policy: POLICY,
    login: (message, links) =>
      html`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Log in to ${product}</title>
<style>
body { font: 16px/1.5 system-ui, sans-serif; margin: 15vh auto; max-width: 20rem; padding: 0 1rem }
label, input, button { display: block; width: 100%; box-sizing: border-box; font: inherit }
input, button { margin: .25rem 0 1rem; padding: .5rem }
</style>
<h1>${product}</h1>
<p role="status">${message}</p>
${links.map(({ label, href }) => html`<p><a href="${href}">Log in with ${label}</a></p>`)}
<form method="post" action="login">
<label>User name <input name="username" autocomplete="username" required autofocus></label>
<label>Password <input name="password" type="password" autocomplete="current-password" required></label>
<button>Log in</button>
</form>
</html>
`.text
  }
}
