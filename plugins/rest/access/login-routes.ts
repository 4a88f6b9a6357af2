import type { FastifyReply, FastifyRequest } from 'fastify'
import type { RefusalReason } from '../../../src/access/index.js'
import { type AccessGate, type BrowserPages, html, ServerError } from '../../../src/wire/index.js'
import { ACCESS } from '../descriptions/access.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import { sendPage } from '../page-route.js'
import { FOREIGN_PAGE, isForeignPage } from './foreign-page.js'
import type { Sessions } from './sessions.js'

const POLICY =
  "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
const MESSAGES: ReadonlyMap<string, string> = new Map([
  ['error', 'User name or password is wrong.'],
  [
    'wait',
    'Too many logins from your address have failed, so the password was not checked. Try again in a minute.'
  ],
  ['busy', 'The server is busy with other logins, so the password was not checked. Try again in a moment.'],
  ['origin', FOREIGN_PAGE],
  ['logout', 'You are logged out.']
])

type LoginPage = Pick<BrowserPages, 'policy' | 'login'>

/** Login and logout for browsers. */
export function loginRoutes(pages: LoginPage, gate: AccessGate, sessions: Sessions): Routes {
  return app => {
    app.get('/login', needs('OPEN', ACCESS.loginPage), async (request, reply) => {
      const [reason = ''] = Object.keys(request.query as object)
      return sendPage(reply, pages.policy, pages.login(MESSAGES.get(reason) ?? ''))
    })

    app.post('/login', needs('OPEN', ACCESS.login), async (request, reply) => {
      const form = new URLSearchParams(typeof request.body === 'string' ? request.body : '')
      if (isForeignPage(request)) return reply.redirect('login?origin', 302)
      try {
        const identity = await gate.login(form.get('username') ?? '', form.get('password') ?? '', request.ip)
        sessions.begin(request, reply, identity)
        return reply.redirect('./', 302)
      } catch (error) {
        if (!(error instanceof ServerError)) throw error
        return reply.redirect(`login?${refusalOf(error)}`, 302)
      }
    })

    const logOut = async (request: FastifyRequest, reply: FastifyReply) => {
      sessions.end(request, reply)
      return reply.redirect('login?logout', 302)
    }
    app.get('/logout', needs('OPEN', ACCESS.logout), logOut)
    app.post('/logout', needs('OPEN', ACCESS.logout), logOut)
  }
}

/** The key in `MESSAGES`. */
function refusalOf({ code, cause }: ServerError): string {
  if (cause === ('too many attempts' satisfies RefusalReason)) return 'wait'
  return code === 'AXONIQ-1900' ? 'busy' : 'error'
}

/** For a server without the plugin `dashboard`. */
export function plainLoginPage(product: string): LoginPage {
  return {
    policy: POLICY,
    login: message =>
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
<form method="post" action="login">
<label>User name <input name="username" autocomplete="username" required autofocus></label>
<label>Password <input name="password" type="password" autocomplete="current-password" required></label>
<button>Log in</button>
</form>
</html>
`.text
  }
}
