import t from 'tap'
import {
  AccessControl,
  type AccessState,
  applyAccessChange,
  EMPTY_ACCESS_STATE,
  PasswordHasher,
  parseGrants,
  removeContextGrants,
  toStoredToken
} from '../../src/access/index.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { credentialOf, type Identity, type ServerError } from '../../src/wire/index.js'
import { accessControl, cheapPasswordHash } from '../support/access-control.js'

const TOKEN = 'a-token-that-is-long-enough'
const contexts = new Set(['_admin', 'orders', 'bills'])

function application(name: string, token: string, ...roles: string[]) {
  return {
    kind: 'saveApplication' as const,
    application: { name, description: '', metaData: {}, grants: parseGrants(roles), ...toStoredToken(token) }
  }
}

function controlWith(state: AccessState) {
  const world = { state }
  const passwords = new PasswordHasher()
  const clock = new ManualClock()
  const control = new AccessControl({
    isClosed: true,
    state: () => world.state,
    passwords,
    authenticators: [
      {
        name: 'fixed',
        authenticate: ({ token }) => (token === 's' ? { name: 'system', roles: ['ADMIN'] } : undefined)
      }
    ],
    loginTtlMs: 30_000,
    clock,
    audit: silentLogger
  })
  const change = (change: Parameters<typeof applyAccessChange>[1]) => {
    world.state = applyAccessChange(world.state, change, name => contexts.has(name))
    control.changed()
  }
  return { control, change, passwords, world, clock }
}

t.test('identifies a caller by its token, and authorizes it by its roles', async t => {
  const { control, change } = controlWith(EMPTY_ACCESS_STATE)
  t.throws(() => control.identify({ from: 'x' }), { code: 'AXONIQ-1000' })
  t.throws(() => control.identify({ token: TOKEN, from: 'x' }), { code: 'AXONIQ-1001' })
  change(application('shop', TOKEN, 'PUBLISH_EVENTS@orders'))
  const identity = control.identify({ token: TOKEN, from: 'x' }) as Identity
  t.equal(identity.name, 'shop')
  t.equal(control.identify({ token: TOKEN, from: 'x' }), identity, 'a second call gets the cached identity')
  control.check(identity, 'APPEND_EVENT', 'orders')
  t.throws(() => control.check(identity, 'APPEND_EVENT', 'bills'), {
    code: 'AXONIQ-1001',
    message:
      /shop is not authorized for APPEND_EVENT in context bills: the operation requires role PUBLISH_EVENTS or/
  })
  t.same(Object.fromEntries(control.refusals), { 'no token': 1, 'unknown token': 1, 'missing role': 1 })
  control.check(control.identify({ token: 's', from: 'x' }) as Identity, 'CREATE_CONTEXT', undefined)
})

t.test('terminates calls whose caller loses the required role, and leaves other calls running', async t => {
  const { control, change } = controlWith(EMPTY_ACCESS_STATE)
  change(application('shop', TOKEN, 'READ_EVENTS@orders', 'MONITOR@bills'))
  const ended: string[] = []
  const hold = (operation: 'LIST_EVENTS' | 'AUTHENTICATED', context: string) =>
    control.hold({
      identity: control.identify({ token: TOKEN, from: 'x' }) as Identity,
      operation,
      context,
      refuse: (error: ServerError) => ended.push(`${operation} ${error.code}`)
    })
  hold('LIST_EVENTS', 'orders')
  hold('AUTHENTICATED', 'bills')
  const release = hold('LIST_EVENTS', 'orders')
  release()
  change({ kind: 'deleteUser', name: 'nobody' })
  t.same(ended, [])
  change(application('shop', TOKEN, 'MONITOR@bills'))
  t.same(ended, ['LIST_EVENTS AXONIQ-1001'])
  change({ kind: 'renewToken', name: 'shop', ...toStoredToken('another-token-long-enough') })
  t.same(
    ended,
    ['LIST_EVENTS AXONIQ-1001', 'AUTHENTICATED AXONIQ-1001'],
    'calls made with the old token are terminated'
  )
  t.throws(
    () => control.identify({ token: TOKEN, from: 'x' }),
    { code: 'AXONIQ-1001' },
    'the old token is rejected'
  )
  const identity = control.identify({ certificate: 'shop', from: 'x' }) as Identity
  control.hold({ identity, operation: 'AUTHENTICATED', context: 'bills', refuse: () => ended.push('last') })
  change({ kind: 'renewToken', name: 'shop', ...toStoredToken('a-third-token-long-enough') })
  t.equal(control.watchedCallCount, 1, 'renewing the token does not terminate calls that use a certificate')
  change({ kind: 'deleteApplication', name: 'shop' })
  t.equal(ended.at(-1), 'last')
  t.equal(control.watchedCallCount, 0)
})

t.test('users log in with their password, and wrong passwords delay further attempts', async t => {
  const { control, change, passwords } = controlWith(EMPTY_ACCESS_STATE)
  const password = cheapPasswordHash('secret')
  change({ kind: 'saveUser', user: { name: 'ann', password, grants: parseGrants(['ADMIN']) } })
  const identity = await control.login('ann', 'secret', 'here')
  control.check(identity, 'CREATE_CONTEXT', undefined)
  const verifications = t.capture(passwords, 'verify', passwords.verify)
  for (let i = 0; i < 1000; i++) await control.login('ann', 'secret', 'here')
  t.equal(verifications().length, 0, 'further logins use the cache')
  change({ kind: 'saveUser', user: { name: 'ann', grants: [] } })
  t.throws(() => control.check(identity, 'CREATE_CONTEXT', undefined), { code: 'AXONIQ-1001' })
  t.equal((await control.login('ann', 'secret', 'here')).name, 'ann', 'the password is unchanged')
  const loggedIn = await control.login('ann', 'secret', 'here')
  t.ok(control.may(loggedIn, 'AUTHENTICATED', undefined))
  const user = { name: 'ann', password: cheapPasswordHash('other'), grants: [] }
  change({ kind: 'saveUser', user })
  t.notOk(
    control.may(loggedIn, 'AUTHENTICATED', undefined),
    'changing the password invalidates logins that used the old one'
  )
  change({ kind: 'saveUser', user: { ...user, password } })
  for (let i = 0; i < 6; i++)
    await t.rejects(control.login('ann', 'wrong', 'there'), { message: /Invalid user name or password/ })
  await t.rejects(control.login('ann', 'secret', 'there'), { message: /Try again in 1 s/ })
  change({ kind: 'saveUser', user: { name: 'bob', password, grants: [] } })
  t.equal(
    (await control.login('bob', 'secret', 'there')).name,
    'bob',
    'other user names from the same address are not delayed'
  )
  for (const name of 'cdefg')
    await t.rejects(control.login(name, 'wrong', 'there'), { message: /Invalid user name or password/ })
  await t.rejects(
    control.login('bob', 'secret', 'there'),
    { message: /Try again in 1 s/ },
    'after failures for many names, all logins are delayed, even with a cached password'
  )
  t.equal(
    (await control.login('ann', 'secret', 'here')).name,
    'ann',
    'wrong passwords from another address do not lock the user out'
  )
  const long = control.login('x'.repeat(1_000_000), 'secret', 'there')
  await t.rejects(long, { message: /Invalid user name or password/ }, 'an overlong user name is not tracked')
})

t.test('concurrent logins cannot bypass the backoff', async t => {
  const { control, change, clock } = controlWith(EMPTY_ACCESS_STATE)
  change({ kind: 'saveUser', user: { name: 'ann', password: cheapPasswordHash('secret'), grants: [] } })
  for (let i = 0; i < 6; i++)
    await t.rejects(control.login('ann', 'wrong', 'there'), { message: /Invalid user name or password/ })
  clock.advance(1_000)
  const guesses = ['a', 'b', 'secret'].map(password => control.login('ann', password, 'there'))
  t.same(
    (await Promise.allSettled(guesses)).map(({ status }) => status),
    ['rejected', 'rejected', 'rejected']
  )
  clock.advance(60_000)
  t.equal((await control.login('ann', 'secret', 'there')).name, 'ann')
})

t.test('rejects invalid changes, and removes the grants for a deleted context', async t => {
  const state = applyAccessChange(
    EMPTY_ACCESS_STATE,
    application('shop', TOKEN, 'USE_CONTEXT@orders'),
    name => contexts.has(name)
  )
  const refused = (change: Parameters<typeof applyAccessChange>[1], code: string) =>
    t.throws(() => applyAccessChange(state, change, name => contexts.has(name)), { code })
  refused(application('thief', TOKEN, 'USE_CONTEXT@orders'), 'AXONIQ-2311')
  refused(application('shop', TOKEN, 'USE_CONTEXT@nowhere'), 'AXONIQ-1302')
  refused({ kind: 'deleteApplication', name: 'nobody' }, 'AXONIQ-1300')
  t.throws(() => toStoredToken('short'), { message: /16 characters/ })
  t.same(
    removeContextGrants(state, 'orders').applications[0]?.grants,
    [],
    'a new context of the same name must not inherit the grants'
  )
})

t.test("an authenticator's caller has a credential for each token, from any address", async t => {
  const authenticators = [{ name: 'any', authenticate: () => ({ name: 'ann', roles: ['READ'] }) }]
  const { gate } = accessControl({}, { authenticators })
  const credential = async (token: string, from: string) => credentialOf(await gate.identify({ token, from }))
  t.equal(await credential('one', '10.0.0.1'), await credential('one', '10.0.0.2'))
  t.not(await credential('one', '10.0.0.1'), await credential('two', '10.0.0.1'))
})
