import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ServerProcess } from '../../support/server-process.js'

t.test('users can log in with the login page or with basic authentication', { timeout: 60_000 }, async t => {
  const server = await ServerProcess.start({
    properties: {
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'management.endpoint.health.show-details': 'when-authorized'
    }
  })
  t.teardown(async () => {
    await server.stop()
    await server.remove()
  })
  const token = readFileSync(join(server.directory, 'security', '.token'), 'utf8').trim()
  const send = (path: string, headers: Record<string, string> = {}, method = 'GET', body?: string) =>
    fetch(server.url + path, { method, headers, redirect: 'manual', ...(body !== undefined && { body }) })
  const page = { Accept: 'text/html' }
  const form = { 'Content-Type': 'application/x-www-form-urlencoded' }
  const json = { 'Content-Type': 'application/json' }
  const user = (userName: string, password: string, roles: string[]) =>
    JSON.stringify({ userName, password, roles })
  const asSystem = { 'AxonIQ-Access-Token': token, ...json }
  t.equal((await send('/v1/users', asSystem, 'POST', user('ann', 'a-long-password', ['ADMIN']))).status, 200)

  for (const method of ['GET', 'HEAD', 'OPTIONS']) {
    const response = await send('/', {}, method)
    t.equal(response.status, 200, `${method} / responds to a load balancer`)
    t.notMatch(await response.text(), /default|localhost/, 'without data')
  }
  t.equal((await send('/', { ...page, 'AxonIQ-Access-Token': 'unknown' })).status, 403)
  const sentAway = await send('/', page)
  t.same([sentAway.status, sentAway.headers.get('location')], [302, 'login'])
  t.equal(
    (await send('/v1/public/context', page)).status,
    401,
    'other paths do not redirect to the login page'
  )
  t.match(await (await send('/login')).text(), /<form method="post"/)
  for (const word of ['constructor', '__proto__'])
    t.match(await (await send(`/login?${word}`)).text(), /<p role="status"><\/p>/, word)
  const wrong = await send('/login', form, 'POST', 'username=ann&password=wrong')
  t.same([wrong.headers.get('location'), wrong.headers.get('set-cookie')], ['login?error', null])

  const right = await send('/login', form, 'POST', 'username=ann&password=a-long-password')
  const cookie = right.headers.get('set-cookie') ?? ''
  t.match(cookie, /^JSESSIONID=[\w-]{32}; Path=\/; HttpOnly; SameSite=Strict$/)
  const session = { Cookie: cookie.split(';')[0]! }
  t.match(await (await send('/', { ...page, ...session })).text(), /<div id="app">/, 'the dashboard')
  t.match(await (await send('/internal/dashboard/state', session)).text(), /default/, 'its data')
  t.same(await (await send('/v1/public/user', session)).json(), {
    user: 'ann',
    roles: ['ADMIN@*'],
    adminUser: true,
    readOnlyAdminUser: false
  })
  const roles = ['ADMIN@default', 'VIEW_CONFIGURATION@_admin']
  await send('/v1/users', asSystem, 'POST', user('viewer', 'a-long-password', roles))
  const viewer = await send('/v1/public/user', { Authorization: `Basic ${btoa('viewer:a-long-password')}` })
  t.same(await viewer.json(), { user: 'viewer', roles, adminUser: false, readOnlyAdminUser: true })

  const create = (headers: Record<string, string>) =>
    send('/v1/context', { ...json, ...session, ...headers }, 'POST', '{"context":"foreign"}')
  t.equal(
    (await create({ 'Sec-Fetch-Site': 'cross-site' })).status,
    403,
    'a cross-origin page cannot act on behalf of the user'
  )
  t.equal((await create({ Origin: 'http://evil.example' })).status, 403)
  t.equal((await create({ 'Sec-Fetch-Site': 'same-origin' })).status, 202)

  const own = await send('/v1/users', { ...json, ...session }, 'POST', user('ann', 'other', []))
  t.same([own.status, /own account/.test(await own.text())], [403, true])
  const basic = { Authorization: `Basic ${Buffer.from('ann:a-long-password').toString('base64')}` }
  t.equal((await send('/v1/public/users', basic)).status, 200)
  const foreign = await send('/v1/users', { ...basic, ...json, 'Sec-Fetch-Site': 'cross-site' }, 'POST')
  t.equal(foreign.status, 403, 'browsers also attach Basic credentials automatically')
  const bad = { Authorization: `Basic ${Buffer.from('ann:x').toString('base64')}` }
  t.match((await send('/v1/public/users', bad)).headers.get('www-authenticate'), /^Basic/)

  t.equal((await send('/v1/users', asSystem, 'POST', user('ann', '', ['MONITOR']))).status, 200)
  const health = async (headers?: Record<string, string>) =>
    'components' in ((await (await send('/actuator/health', headers)).json()) as object)
  t.same(
    [await health(), await health(session), await health({ 'AxonIQ-Access-Token': 'x' })],
    [false, true, false]
  )
  t.equal((await send('/v1/public/users', session)).status, 403, 'a revoked role takes effect immediately')
  await send('/logout', session)
  t.equal((await send('/v1/public/user', session)).status, 401)

  await t.test('the login page explains why a login was rejected', async t => {
    const logIn = async (body: string, headers = {}) => {
      const next = (await send('/login', { ...form, ...headers }, 'POST', body)).headers.get('location')
      return next === './' ? 'logged in' : (await send(`/${next}`)).text()
    }
    const ann = 'username=ann&password=a-long-password'
    const proxied = { Origin: 'http://proxy.example' }
    t.match(await logIn(ann, proxied), /a proxy has changed the Host header/)
    t.match(await logIn(ann, { Origin: 'null' }), /Cross-origin request rejected/)
    t.equal(await logIn(ann, { ...proxied, 'X-Forwarded-Host': 'Proxy.example:80' }), 'logged in')
    const guesses = await Promise.all(Array.from({ length: 8 }, () => logIn('username=bob&password=old')))
    t.match(guesses.join(), /Invalid user name or password/)
    t.match(guesses.join(), /too many failed logins/)
    t.equal(await logIn(ann), 'logged in')
  })
})
