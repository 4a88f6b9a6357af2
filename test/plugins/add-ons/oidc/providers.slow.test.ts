/** Runs the guide's settings for each provider against tokens in the shapes that the provider documents. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from 'dot-properties'
import { SignJWT } from 'jose'
import t, { type Test } from 'tap'
import { bearerAuthenticator } from '../../../../plugins/add-ons/oidc/bearer-tokens.js'
import type { Claims } from '../../../../plugins/add-ons/oidc/claims.js'
import { Issuer } from '../../../../plugins/add-ons/oidc/issuer.js'
import { codeFlow } from '../../../../plugins/add-ons/oidc/login.js'
import { readOptions } from '../../../../plugins/add-ons/oidc/options.js'
import { silentLogger, systemClock } from '../../../../src/kernel/index.js'
import type { AuthenticationRequest, Principal, Settings } from '../../../../src/plugin-api.js'
import { createSettings } from '../../../support/declarations.js'
import { listen } from '../../../support/http-servers.js'
import { repository } from '../../../support/repository.js'
import { newKey } from './identity-provider.js'

const GUIDE = readFileSync(join(repository, 'docs/how-to/use-openid-connect.md'), 'utf8')
const DASHBOARD = 'myelin-dashboard'
const ANN = 'ann@example.com'
const VERIFIED = { email: ANN, email_verified: true }
const ADMIN = `oidc:${ANN} ADMIN`
const [key, otherKey] = [newKey(), newKey()]

interface Login {
  readonly id: Claims
  /** The claims of the access token, which is opaque without them. */
  readonly access?: Claims
  readonly accessKey?: typeof key
  /** Without these claims, the UserInfo endpoint fails. */
  readonly userInfo?: Claims
}

function propertiesUnder(heading: string): Record<string, string> {
  const block = /```properties\n(.*?)```/s.exec(GUIDE.split(`# ${heading}\n`)[1]!)![1]!
  return parse(block) as Record<string, string>
}

/** Configures the plugin as the guide says, except that the issuer's host is a server of this test. */
async function setUp(t: Test, heading: string, changes: Record<string, string> = {}) {
  const responses = new Map<string, object | undefined>()
  const origin = await listen(t, ({ url }, response) => {
    const body = responses.get(url!.split('/').at(-1)!)
    response.writeHead(body ? 200 : 500, { 'Content-Type': 'application/json' }).end(JSON.stringify(body))
  })
  const properties = { ...propertiesUnder('Set up single sign-on'), ...propertiesUnder(heading), ...changes }
  const iss = properties['myelin.oidc.issuer']!.replace(/^https:\/\/[^/]+/, origin)
  const endpoints = ['authorization', 'token', 'userinfo', 'end_session'].map(name => [
    `${name}_endpoint`,
    `${origin}/${name}`
  ])
  responses.set('openid-configuration', {
    issuer: iss,
    jwks_uri: `${origin}/keys`,
    ...Object.fromEntries(endpoints)
  })
  responses.set('keys', { keys: [{ ...key.publicKey.export({ format: 'jwk' }), kid: key.kid }] })
  const settings = createSettings({
    ...properties,
    'myelin.oidc.issuer': iss,
    'spring.security.oauth2.client.registration.oidcclient.client-secret': 'secret'
  })
  const options = readOptions(settings as Settings)
  const issuer = new Issuer(options, systemClock, silentLogger)
  t.teardown(() => issuer.stop())
  const sign = (claims: Claims, { privateKey } = key) =>
    new SignJWT({ iss, ...claims })
      .setProtectedHeader({ alg: 'RS256', kid: key.kid })
      .setIssuedAt()
      .setExpirationTime('1h')
      .sign(privateKey)

  async function logIn({ id, access, accessKey, userInfo }: Login) {
    const flow = codeFlow(options.login!, issuer)
    const request = {
      callbackUrl: 'https://myelin.example.com/login/oauth2/code/oidcclient',
      state: 's',
      signal: new AbortController().signal
    }
    const { saved = {} } = await flow.begin(request)
    responses.set('userinfo', userInfo && { sub: '17', ...userInfo })
    responses.set('token', {
      token_type: 'Bearer',
      id_token: await sign({ sub: '17', aud: DASHBOARD, nonce: saved.nonce, ...id }),
      access_token: access ? await sign({ sub: '17', ...access }, accessKey) : 'opaque'
    })
    return flow.finish({ ...request, saved, query: new URLSearchParams({ code: 'c', state: 's' }) })
  }
  async function authenticate(claims: Claims) {
    const request = { token: await sign({ sub: 'app', ...claims }) } as AuthenticationRequest
    return bearerAuthenticator(options, issuer, systemClock, silentLogger).authenticate(request)
  }
  const describe = (outcome: Promise<Principal | undefined>) =>
    outcome.then(
      principal => [principal?.name, ...(principal?.roles ?? [])].join(' '),
      (error: Error) => `rejected: ${error.message}`
    )
  return {
    logIn,
    user: (login: Login) => describe(logIn(login)),
    app: (claims: Claims) => describe(authenticate(claims))
  }
}

const APP = 'oidc:app USE_CONTEXT@orders'

t.test('Entra ID', async t => {
  const { user, app } = await setUp(t, 'Microsoft Entra ID')
  const common = { tid: 'TENANT_ID', oid: 'object-id', ver: '2.0' }
  const id = { ...common, preferred_username: ANN, roles: ['operators'] }
  t.equal(await user({ id: { ...id, email: ANN, xms_edov: true } }), ADMIN)
  for (const email of [ANN, undefined]) t.equal(await user({ id: { ...id, email } }), 'oidc:object-id ADMIN')
  const overage = {
    _claim_names: { groups: 'src1' },
    _claim_sources: { src1: { endpoint: 'https://graph.test' } }
  }
  t.match(await user({ id: { ...common, ...overage } }), /^rejected.*left out the groups/)
  t.equal(await user({ id: { ...id, ...overage } }), 'oidc:object-id ADMIN')
  t.match(await user({ id: { ...id, aud: 'another-application' } }), /^rejected.*aud/)

  const token = { ...common, aud: 'API_CLIENT_ID', azp: 'client', roles: ['order-service'] }
  t.equal(await app(token), APP)
  t.equal(await app({ ...token, iss: 'https://login.microsoftonline.com/OTHER/v2.0' }), '')
})

t.test('Cognito', async t => {
  const { user, app, logIn } = await setUp(t, 'Amazon Cognito', {
    'axoniq.axonserver.enterprise.oauth2.force-oidc-logout': 'true'
  })
  const id = { token_use: 'id', 'cognito:username': 'ann', 'cognito:groups': ['operators'] }
  t.equal(await user({ id: { ...id, ...VERIFIED } }), ADMIN)
  t.equal(await user({ id, userInfo: { email: ANN, email_verified: 'true' } }), ADMIN)
  t.match(await user({ id, userInfo: { email: ANN, email_verified: 'false' } }), /^rejected.*unverified/)
  const { logoutUrl } = await logIn({ id: { ...id, ...VERIFIED } })
  t.has(Object.fromEntries(new URL(logoutUrl!).searchParams), {
    client_id: DASHBOARD,
    logout_uri: 'https://myelin.example.com/login?logout'
  })

  const token = { token_use: 'access', client_id: 'APP_CLIENT_ID', scope: 'other/read myelin/order-service' }
  t.equal(await app(token), APP)
  for (const changes of [{ client_id: DASHBOARD }, { aud: 'another-api' }, { token_use: undefined }])
    t.match(await app({ ...token, ...changes }), /^rejected.*aud/)
  t.match(await app({ ...id, aud: 'APP_CLIENT_ID' }), /^rejected.*ID token/)
})

t.test('Zitadel', async t => {
  const { user, app } = await setUp(t, 'Zitadel')
  const claim = 'urn:zitadel:iam:org:project:PROJECT_ID:roles'
  const grant = { '2034': 'example.zitadel.cloud' }
  const id = { aud: [DASHBOARD, 'PROJECT_ID'], azp: DASHBOARD }
  t.equal(await user({ id, userInfo: { ...VERIFIED, [claim]: { operators: grant } } }), ADMIN)
  for (const roles of [{ 'order-service': grant }, [{ 'order-service': grant }]])
    t.equal(await app({ aud: ['PROJECT_ID'], [claim]: roles }), APP)
  t.match(
    await app({ aud: ['PROJECT_ID'], 'urn:zitadel:iam:org:project:roles': { operators: grant } }),
    /no role/
  )
})

t.test('Keycloak', async t => {
  const { user, app } = await setUp(t, 'Keycloak')
  // An address is unverified until an administrator says otherwise.
  const id = { typ: 'ID', preferred_username: 'ann', email: ANN, email_verified: false }
  const access = { typ: 'Bearer', aud: 'account', azp: DASHBOARD, realm_access: { roles: ['operators'] } }
  t.equal(await user({ id, access }), 'oidc:ann ADMIN')
  t.equal(await user({ id: { ...id, preferred_username: ANN }, access, userInfo: {} }), 'oidc:17 ADMIN')
  t.equal(
    await user({ id: { ...id, groups: ['/platform/readers'] }, access }),
    'oidc:ann READ_EVENTS@orders ADMIN'
  )
  t.equal(
    await user({ id: { ...id, groups: ['/other'] }, userInfo: { realm_access: access.realm_access } }),
    'oidc:ann ADMIN'
  )
  t.match(await user({ id, access, accessKey: otherKey, userInfo: {} }), /no role/)
  t.match(await user({ id, access: { ...access, sub: '18' }, userInfo: {} }), /no role/)
  t.match(await user({ id, access: { groups: ['operators'] }, userInfo: {} }), /no role/)

  const rolesOf = (client: string) => ({ resource_access: { [client]: { roles: ['order-service'] } } })
  const token = { typ: 'Bearer', aud: ['myelin.example.com', 'account'] }
  t.equal(await app({ ...token, ...rolesOf('myelin.example.com') }), APP)
  t.match(await app({ ...token, ...rolesOf('myelin') }), /no role/)
  t.match(await app({ ...token, ...rolesOf('myelin.example.com'), typ: 'ID' }), /ID token/)
})

t.test('Auth0', async t => {
  const { user, app } = await setUp(t, 'Auth0')
  t.equal(
    await user({ id: { ...VERIFIED, nickname: 'ann', 'https://myelin.example.com/roles': ['operators'] } }),
    ADMIN
  )
  t.equal(
    await app({ sub: 'app@clients', aud: 'https://myelin.example.com', permissions: ['order-service'] }),
    'oidc:app@clients USE_CONTEXT@orders'
  )
})

t.test('Okta', async t => {
  const { user, app } = await setUp(t, 'Okta')
  const id = { email: ANN, preferred_username: ANN, groups: ['Everyone', 'operators'] }
  t.equal(await user({ id, userInfo: { ...id, ...VERIFIED } }), ADMIN)
  t.equal(await app({ aud: 'api://default', cid: 'app', scp: ['order-service'] }), APP)
})

t.test('Google', async t => {
  const { user } = await setUp(t, 'Google')
  t.equal(await user({ id: { ...VERIFIED, hd: 'example.com' } }), `${ADMIN} READ_EVENTS@orders`)
  t.match(await user({ id: { email: ANN, email_verified: false }, userInfo: {} }), /^rejected/)
  t.match(await user({ id: { email: 'eve@gmail.com', email_verified: true }, userInfo: {} }), /no role/)
})
