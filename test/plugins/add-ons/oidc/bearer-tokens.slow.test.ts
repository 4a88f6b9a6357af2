import { createSecretKey } from 'node:crypto'
import type { RequestListener } from 'node:http'
import { decodeJwt, UnsecuredJWT } from 'jose'
import t from 'tap'
import { CallRights, encodeCaller, forwardedRights } from '../../../../src/wire/index.js'
import { accessControl } from '../../../support/access-control.js'
import { until } from '../../../support/until.js'
import { assemble } from './fixtures.js'
import { IdentityProvider, newKey } from './identity-provider.js'

const REJECTED = { code: 'AXONIQ-1001' }
const RETRYABLE = { code: 'AXONIQ-1500' }
const otherKey = newKey()

t.test(
  'accepts a token in either header, as a caller distinct from the application of the same name',
  async t => {
    const provider = await IdentityProvider.start(t)
    const { gate, identify } = assemble(t, provider)
    const token = await provider.accessToken()
    const expected = { id: 'authenticator/oidc/oidc:shop', name: 'oidc:shop', roles: ['USE_CONTEXT@default'] }
    t.hasStrict(await identify(token), expected)
    t.hasStrict(await gate.identify({ authorization: `Bearer ${token}`, from: '10.0.0.1' }), expected)
    t.notOk(gate.may(await identify(token), 'LIST_EVENTS', 'own'))
    t.notOk(gate.may(await identify('shop'), 'LIST_EVENTS', 'default'))

    const call = { operation: 'LIST_EVENTS', context: 'default' } as const
    const caller = encodeCaller({
      ...call,
      rights: new CallRights(gate, await identify(token), call.operation)
    })
    const forwarded = forwardedRights(caller, call, accessControl({ 'oidc:shop': ['READ_EVENTS@own'] }).gate)
    t.same(
      [forwarded.may('default'), forwarded.may('own')],
      [true, false],
      'and on a node without the plugin'
    )
  }
)

t.test('rejects invalid tokens, and logs the reason but not the token', async t => {
  const provider = await IdentityProvider.start(t)
  const { identify, lines, options } = assemble(t, provider)
  const key = provider.keys[0]!
  const valid = await provider.craft({})
  await t.resolves(identify(valid))
  const nowSeconds = Math.floor(Date.now() / 1000)
  const publicKeyAsSecret = createSecretKey(
    Buffer.from(key.publicKey.export({ type: 'spki', format: 'pem' }))
  )
  const [header, , signature] = valid.split('.')
  const [, escalated] = (await provider.craft({ roles: ['operators'] })).split('.')
  const cases: [string, string | Promise<string>, RegExp][] = [
    ['another provider', (await IdentityProvider.start(t)).accessToken(), /issuer/],
    ['wrong issuer', provider.craft({ iss: `${provider.url}/other` }), /issuer/],
    ['wrong audience', provider.accessToken('urn:other'), /aud/],
    ['no audience', provider.craft({ aud: undefined }), /aud/],
    ['algorithm none', new UnsecuredJWT(decodeJwt(valid)).encode(), /alg/],
    [
      'HS256 with the public key',
      provider.craft({}, { ...key, privateKey: publicKeyAsSecret }, 'HS256'),
      /alg/
    ],
    ['an algorithm that is not listed', provider.craft({}, key, 'RS512'), /alg/],
    ['another key with the same id', provider.craft({}, { ...otherKey, kid: key.kid }), /signature/],
    ['changed claims', `${header}.${escalated}.${signature}`, /signature/],
    ['expired', provider.craft({ exp: nowSeconds - 10 }), /expired/],
    ['no expiry', provider.craft({ exp: undefined }), /exp/],
    ['not yet valid', provider.craft({ nbf: nowSeconds + 600 }), /nbf/],
    [
      "the dashboard's ID token",
      provider.craft({ aud: [...options.audience, 'dashboard'], nonce: 'a' }),
      /ID token/
    ],
    ['another ID token', provider.craft({ at_hash: 'a' }), /ID token/],
    ['a logout token', provider.craft({ events: {} }), /logout token/],
    ['bound to a key', provider.craft({ cnf: { jkt: 'a' } }), /proof of possession/],
    ['a name that is too long', provider.craft({ sub: '😀'.repeat(130) }), /claim sub/],
    ['no name', provider.craft({ sub: undefined }), /claim sub/],
    ['a line break in the name', provider.craft({ sub: 'a\nb' }), /claim sub/],
    ['values that are not mapped', provider.craft({ roles: ['ADMIN', 'constructor', 7] }), /has no role/]
  ]
  for (const [what, token, reason] of cases) {
    await t.rejects(identify(await token), REJECTED, what)
    t.notMatch(lines.join(), await token)
    t.match(lines.pop(), reason, what)
  }
})

t.test('reads roles from nested claims, claims named by a URL, and scopes', async t => {
  const provider = await IdentityProvider.start(t)
  const { identify } = assemble(t, provider, {
    'myelin.oidc.role-claims': 'realm_access.roles,https://example.com/team,scope'
  })
  for (const claims of [
    { realm_access: { roles: ['shops'] } },
    { 'https://example.com/team': 'shops' },
    { scope: 'openid shops' }
  ])
    t.same((await identify(await provider.craft(claims))).roles, ['USE_CONTEXT@default'])
  await t.rejects(
    identify(await provider.craft({ realm_access: null, 'https://example.com/team': 'pet shops' })),
    REJECTED
  )
})

t.test('rights end when the token expires, even while the provider is down', async t => {
  const provider = await IdentityProvider.start(t)
  const { gate, clock, identify } = assemble(t, provider)
  const token = await provider.craft({ exp: clock.now() / 1000 + 10 })
  const identity = await identify(token)
  provider.goDown()
  clock.advance(9_990)
  t.ok(gate.may(identity, 'LIST_EVENTS', 'default'))
  clock.advance(20)
  t.notOk(gate.may(identity, 'LIST_EVENTS', 'default'))
  clock.advance(3_600_000)
  await t.rejects(identify(token), REJECTED)
})

t.test('follows a key rotation, and ends the calls of a withdrawn key', async t => {
  const provider = await IdentityProvider.start(t)
  const { gate, clock, identify, issuer } = assemble(t, provider)
  const old = await provider.accessToken()
  let isRefused = false
  gate.hold({
    identity: await identify(old),
    operation: 'LIST_EVENTS',
    context: 'default',
    refuse: () => (isRefused = true)
  })
  provider.publish(otherKey, ...provider.keys)
  clock.advance(5_000)
  await t.resolves(identify(await provider.accessToken()), 'an unknown key causes a refresh')
  t.equal(issuer.refreshes, 2)

  provider.publish(otherKey)
  clock.advance(60_000)
  // This waits for the periodic refresh, which has just started.
  await t.rejects(identify(await provider.craft({}, { ...otherKey, kid: 'unknown' })), REJECTED)
  await gate.recheck()
  t.same([isRefused, issuer.refreshes], [true, 3])
  await t.rejects(identify(old), REJECTED)
})

t.test('withdrawing the last key ends its calls, and is reported', async t => {
  const provider = await IdentityProvider.start(t)
  const { gate, clock, identify, issuer } = assemble(t, provider)
  const token = await provider.accessToken()
  let isRefused = false
  gate.hold({
    identity: await identify(token),
    operation: 'LIST_EVENTS',
    context: 'default',
    refuse: () => (isRefused = true)
  })
  provider.fault = (_, response) =>
    response.end(JSON.stringify({ issuer: provider.url, jwks_uri: provider.url, keys: [] }))
  clock.advance(60_000)
  await until('the problem is reported', () => issuer.problems().length === 1)
  t.match(JSON.stringify(issuer.problems()), /publishes no keys/)
  await gate.recheck()
  t.ok(isRefused)
  await t.rejects(identify(token), REJECTED)
})

t.test('tokens with unknown keys cause at most one refresh in five seconds', async t => {
  const provider = await IdentityProvider.start(t)
  const { clock, identify } = assemble(t, provider)
  const tokens = await Promise.all(
    Array.from({ length: 20 }, (_, i) => provider.craft({}, { ...otherKey, kid: `${i}` }))
  )
  for (let second = 0; second < 10; second++) {
    t.same(
      new Set(await Promise.all(tokens.map(token => identify(token).catch(({ code }) => code)))),
      new Set([REJECTED.code])
    )
    clock.advance(1000)
  }
  t.equal(provider.requests.filter(path => path === '/jwks').length, 2)
})

t.test('tokens that wait for an unknown key do not crowd out valid ones', async t => {
  const provider = await IdentityProvider.start(t)
  const { clock, identify } = assemble(t, provider)
  await identify(await provider.craft({}))
  const valid = await provider.craft({ sub: 'other' })
  const forged = await Promise.all(
    Array.from({ length: 100 }, (_, i) => provider.craft({}, { ...otherKey, kid: `${i}` }))
  )
  provider.fault = () => {}
  clock.advance(5_000)
  const codes: string[] = []
  for (const token of forged) identify(token).catch(({ code }) => codes.push(code))
  await until('all but 20 are refused', () => codes.length === 80)
  t.same(new Set(codes), new Set(['AXONIQ-1900']))
  await t.resolves(identify(valid))
})

t.test('an outage gives a retryable error and a problem, until the provider is back', async t => {
  const provider = await IdentityProvider.start(t)
  const token = await provider.accessToken()
  provider.goDown()
  const { clock, identify, issuer } = assemble(t, provider)
  for (let i = 0; i < 10; i++) await t.rejects(identify(token), RETRYABLE)
  t.equal(issuer.refreshes, 1, 'callers cause no retries')
  t.match(issuer.problems(), [{ severity: 'degraded', meaning: /openid-configuration failed/ }])
  t.equal((await identify('shop')).name, 'shop')
  await t.rejects(identify('not a JWT'), REJECTED)

  provider.fault = undefined
  clock.advance(5_000)
  await until('the provider is available', () => issuer.problems().length === 0)
  await t.resolves(identify(token))

  provider.goDown()
  clock.advance(60_000)
  await until('the outage is noticed', () => issuer.problems().length === 1)
  await t.resolves(identify(token), 'the cached keys bridge a short outage')
  await t.rejects(identify(await provider.craft({}, otherKey)), RETRYABLE, 'a key may be new')
  clock.advance(540_000)
  await t.rejects(identify(token), RETRYABLE, 'the cached keys expire')
})

t.test('a faulty provider counts as down', async t => {
  const provider = await IdentityProvider.start(t)
  const discovery =
    (metadata: object): RequestListener =>
    (_, response) =>
      response.end(JSON.stringify(metadata))
  const faults: [RequestListener, RegExp][] = [
    [(_, response) => response.end(' '.repeat(1024 * 1024 + 1)), /larger than 1 MiB/],
    [(_, response) => response.writeHead(302, { Location: '/elsewhere' }).end(), /status 302/],
    [discovery({ issuer: 'https://example.com' }), /issuer is https:\/\/example.com/],
    [discovery({ issuer: provider.url, jwks_uri: 'data:,{"keys":[]}' }), /must use https/],
    [discovery({ issuer: provider.url, jwks_uri: provider.url }), /malformed/],
    [(_, response) => response.end('{"a": hunter2}'), /^The response is not JSON\. /]
  ]
  const token = await provider.craft({})
  for (const [fault, meaning] of faults) {
    provider.fault = fault
    const { identify, issuer } = assemble(t, provider)
    await t.rejects(identify(token), RETRYABLE)
    t.match(issuer.problems(), [{ meaning }])
  }

  provider.fault = () => {}
  const { clock, issuer } = assemble(t, provider)
  clock.advance(4_000)
  await t.rejects(issuer.metadata(), /no response within 4000 ms/)
  issuer.stop()
  t.equal(clock.pending, 0)
})
