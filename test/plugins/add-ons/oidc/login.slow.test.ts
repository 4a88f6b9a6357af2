import t, { type Test } from 'tap'
import { codeFlow } from '../../../../plugins/add-ons/oidc/login.js'
import { createAuthGuard } from '../../../../plugins/rest/access/guard.js'
import {
  currentUserRoute,
  loginRoutes,
  plainLoginPage
} from '../../../../plugins/rest/access/login-routes.js'
import { ProviderLogins } from '../../../../plugins/rest/access/provider-logins.js'
import { Sessions } from '../../../../plugins/rest/access/sessions.js'
import type { LoginProvider } from '../../../../src/access/index.js'
import { until } from '../../../support/until.js'
import { serve } from '../../rest/fixtures.js'
import { assemble } from './fixtures.js'
import { CLIENT_SECRET, IdentityProvider, newKey, REGISTRATION } from './identity-provider.js'

const provider = await IdentityProvider.start(t)
provider.registerDashboard('https://myelin.example.com/axon')
t.afterEach(() => {
  provider.fault = undefined
})

/** Serves the login routes under a context path, as seen through a proxy that terminates TLS. */
async function start(t: Test, properties: Record<string, string> = {}, ...others: LoginProvider[]) {
  const { clock, gate, issuer, options, log, lines } = assemble(t, provider, properties)
  const sessions = new Sessions(clock, 24 * 3_600_000)
  const logins = new ProviderLogins([codeFlow(options.login!, issuer), ...others], {
    gate,
    sessions,
    clock,
    contextPath: '/axon',
    audit: log
  })
  const app = await serve(
    t,
    [loginRoutes(plainLoginPage('Myelin'), gate, sessions, logins), currentUserRoute()],
    {
      contextPath: '/axon',
      trustProxy: () => true,
      guard: createAuthGuard({ gate, sessions, clientOf: () => undefined })
    }
  )
  const proxied = { 'x-forwarded-proto': 'https', 'x-forwarded-host': 'myelin.example.com' }
  const get = (url: string, cookie = '', headers = {}) =>
    app.inject({ url, headers: { ...proxied, cookie, ...headers } })
  async function begin(query = '', headers = {}) {
    const response = await get(`/axon/oauth2/authorization/oidcclient${query}`, '', headers)
    const setCookie = String(response.headers['set-cookie'])
    return { url: String(response.headers.location), setCookie, cookie: setCookie.split(';')[0]! }
  }
  const finish = (callback: URL, cookie: string) => get(callback.pathname + callback.search, cookie)
  async function logIn(user: string, query = '', headers = {}) {
    const { url, cookie } = await begin(query, headers)
    return finish(await provider.authorize(url, user), cookie)
  }
  return { clock, lines, logins, get, begin, finish, logIn }
}

type Response = Awaited<ReturnType<Awaited<ReturnType<typeof start>>['get']>>
const outcome = ({ headers }: Response) => [headers.location, headers['set-cookie']]
const failure = (key: string) => [`../../../login?${key}`, undefined]
const sessionOf = ({ cookies }: Response) =>
  `JSESSIONID=${cookies.find(({ name }) => name === 'JSESSIONID')?.value}`

t.test('a login uses PKCE, state and nonce, and starts a new session of limited lifetime', async t => {
  const { get, begin, finish, clock } = await start(t, {
    'myelin.oidc.session-lifetime': '5m',
    'axoniq.axonserver.enterprise.oauth2.request-params.prompt': 'login'
  })
  t.match(
    (await get('/axon/login')).body,
    '<a href="oauth2/authorization/oidcclient">Log in with Example ID</a>'
  )
  const { url, cookie, setCookie } = await begin()
  t.match(setCookie, /^__Host-myelin-login=[\w-]+; Max-Age=600; Path=\/; HttpOnly; Secure; SameSite=Lax$/)
  t.match(Object.fromEntries(new URL(url).searchParams), {
    code_challenge_method: 'S256',
    state: /.{32}/,
    nonce: /.{32}/,
    prompt: 'login'
  })

  const callback = await provider.authorize(url, 'ann')
  const response = await finish(callback, `${cookie}; JSESSIONID=planted`)
  t.match(response, {
    statusCode: 200,
    body: 'content="0; url=../../../"',
    headers: { 'referrer-policy': 'no-referrer' }
  })
  t.match(response.cookies, [
    { name: 'JSESSIONID', sameSite: 'Strict', secure: true },
    { name: '__Host-myelin-login', maxAge: 0 }
  ])
  const user = (cookie: string) => get('/axon/v1/public/user', cookie)
  t.match((await user(sessionOf(response))).json(), {
    user: 'oidc:ann@example.com',
    roles: ['ADMIN@*', 'READ_EVENTS@default']
  })
  t.equal((await user('JSESSIONID=planted')).statusCode, 401)
  t.same(outcome(await finish(callback, cookie)), failure('failed'), 'the callback cannot be replayed')
  clock.advance(299_999)
  t.equal((await user(sessionOf(response))).statusCode, 200)
  clock.advance(1)
  t.equal((await user(sessionOf(response))).statusCode, 401)
  const authorization = `Bearer ${await provider.craft({ exp: clock.now() / 1000 + 60 })}`
  t.equal(
    (await get('/axon/v1/public/user', sessionOf(response), { authorization })).statusCode,
    200,
    'an expired session does not hide other credentials'
  )
})

t.test('a callback that this browser did not begin is rejected without contacting the provider', async t => {
  const other: LoginProvider = {
    name: 'other',
    label: 'Other',
    begin: () => ({ url: '/' }),
    finish: () => ({ name: 'a', roles: [] })
  }
  const { begin, finish, clock } = await start(t, {}, other)
  const { url, cookie } = await begin()
  const callback = await provider.authorize(url, 'ann')
  const changed = (from: string | RegExp, to: string) => new URL(callback.href.replace(from, to))
  const requests = provider.requests.length
  const cases: [string, URL, string][] = [
    ['a tampered state', changed('state=', 'state=x'), cookie],
    ['no state', changed('state=', 'other='), cookie],
    ['no cookie', callback, ''],
    ['the cookie of another login', callback, (await begin()).cookie],
    [
      'a tampered cookie',
      callback,
      cookie.replace(/(=.{30})(.)/, (_, head, next) => head + (next === 'A' ? 'B' : 'A'))
    ],
    ['a cookie that a sibling domain could set', callback, cookie.replace('__Host-', '')],
    ["another provider's callback", changed('oidcclient', 'other'), cookie]
  ]
  for (const [what, target, sent] of cases)
    t.same(outcome(await finish(target, sent)), failure('expired'), what)
  t.equal(provider.requests.length, requests)
  clock.advance(600_000)
  t.same(outcome(await finish(callback, cookie)), failure('expired'), 'after ten minutes')
})

t.test('a stolen code, a wrong nonce and a wrong issuer are rejected', async t => {
  const { begin, finish, lines } = await start(t)
  const tamperings: [RegExp, (url: string) => Promise<URL>][] = [
    [/nonce/, url => provider.authorize(url.replace('nonce=', 'nonce=x'), 'ann')],
    [/iss/, async url => new URL((await provider.authorize(url, 'ann')).href.replace('iss=', 'iss=x'))],
    [
      /invalid_grant/,
      async url => {
        const stolen = await provider.authorize((await begin()).url, 'ann')
        stolen.searchParams.set('state', new URL(url).searchParams.get('state')!)
        return stolen
      }
    ]
  ]
  for (const [reason, tamper] of tamperings) {
    const { url, cookie } = await begin()
    t.same(outcome(await finish(await tamper(url), cookie)), failure('failed'))
    t.match(lines.pop(), reason)
  }
})

t.test('an ID token with a wrong signature is rejected', async t => {
  const { begin, finish, lines } = await start(t)
  const { url, cookie } = await begin()
  const callback = await provider.authorize(url, 'ann')
  const claims = {
    aud: 'dashboard',
    iat: Math.floor(Date.now() / 1000),
    nonce: new URL(url).searchParams.get('nonce')
  }
  const forged = await provider.craft(claims, { ...newKey(), kid: provider.keys[0]!.kid })
  provider.fault = (_, response) =>
    response
      .setHeader('Content-Type', 'application/json')
      .end(JSON.stringify({ id_token: forged, access_token: 'a', token_type: 'Bearer' }))
  t.same(outcome(await finish(callback, cookie)), failure('denied'))
  t.match(lines.pop(), /signature/)
})

t.test('users without a mapped role or a verified address are denied', async t => {
  const { logIn, lines } = await start(t)
  for (const [user, reason] of Object.entries({
    eve: /has no role.*\[ADMIN\]/,
    impostor: /email is missing, unverified/,
    nobody: /denied access/
  })) {
    t.same(outcome(await logIn(user)), failure('denied'), user)
    t.match(lines.pop(), reason)
  }
})

t.test('a wrong client secret is reported without revealing it', async t => {
  const { logIn, lines } = await start(t, { [`${REGISTRATION}.client-secret`]: `${CLIENT_SECRET}-2` })
  t.same(outcome(await logIn('ann')), failure('failed'))
  t.match(lines.join(), /invalid_client|Check its ID and secret/)
  t.notMatch(lines.join(), CLIENT_SECRET)
})

t.test('a login can return only to a view of the dashboard', async t => {
  const { logIn } = await start(t)
  const target = async (view: string, headers = {}) =>
    /url=([^"]*)"/.exec((await logIn('ann', `?view=${encodeURIComponent(view)}`, headers)).body)?.[1]
  t.equal(await target('//example.com'), '../../../#//example.com')
  for (const view of ['"><script>', 'a'.repeat(1501)]) t.equal(await target(view), '../../../')
  t.equal(await target('/events', { 'sec-fetch-site': 'cross-site' }), '../../../')
})

t.test('callbacks that wait for a hung provider are limited, and time out', async t => {
  const { begin, get, clock, logins } = await start(t)
  const { url, cookie } = await begin()
  const { pathname, search } = await provider.authorize(url, 'ann')
  provider.fault = () => {}
  const call = (network: number) => get(pathname + search, cookie, { 'x-forwarded-for': `10.0.${network}.1` })
  const pending = () => [...logins.measurements()][0]!.value
  const calls = Array.from({ length: 20 }, () => call(0))
  await until('20 callbacks are pending', () => pending() === 20)
  t.same(outcome(await call(0)), failure('busy'))
  calls.push(...Array.from({ length: 80 }, (_, i) => call(1 + (i % 4))))
  await until('100 callbacks are pending', () => pending() === 100)
  t.same(outcome(await call(5)), failure('busy'))
  clock.advance(10_000)
  t.same((await Promise.all(calls)).map(outcome), Array(100).fill(failure('failed')))
  t.equal(pending(), 0)
})

t.test('a login cannot begin if the provider is down or saves too much', async t => {
  provider.goDown()
  const large: LoginProvider = {
    name: 'large',
    label: 'Large',
    begin: () => ({ url: '/', saved: { a: 'a'.repeat(1000) } }),
    finish: () => ({ name: 'a', roles: [] })
  }
  const { get } = await start(t, {}, large)
  for (const name of ['oidcclient', 'large'])
    t.same(outcome(await get(`/axon/oauth2/authorization/${name}`)), ['../../login?failed', undefined])
})
