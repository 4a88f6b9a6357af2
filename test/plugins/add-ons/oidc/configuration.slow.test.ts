import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readOptions } from '../../../../plugins/add-ons/oidc/options.js'
import { checkServerConfiguration } from '../../../../src/kernel/check-server.js'
import type { Settings } from '../../../../src/plugin-api.js'
import { createSettings } from '../../../support/declarations.js'
import { repository } from '../../../support/repository.js'

const OAUTH2 = 'axoniq.axonserver.enterprise.oauth2'
const REGISTRATION = 'spring.security.oauth2.client.registration'
const VALID = {
  'myelin.plugins': 'oidc',
  'myelin.oidc.issuer': 'https://id.example.com',
  'myelin.oidc.audience': 'myelin',
  'myelin.oidc.roles.operators': 'ADMIN, READ_EVENTS@default',
  'axoniq.axonserver.accesscontrol.enabled': 'true',
  [`${OAUTH2}.enabled`]: 'true',
  [`${REGISTRATION}.oidcclient.client-id`]: 'dashboard',
  [`${REGISTRATION}.oidcclient.client-secret`]: 'hunter2',
  [`${REGISTRATION}.oidcclient.redirect-uri`]: '{baseUrl}/{action}/oauth2/code/{registrationId}',
  [`${REGISTRATION}.oidcclient.authorization-grant-type`]: 'authorization_code'
}
const cwd = t.testdir()

async function check(changes: Record<string, string>): Promise<string> {
  const argv = Object.entries({ ...VALID, ...changes }).map(([name, value]) => `--${name}=${value}`)
  return (await checkServerConfiguration({ argv, env: {}, cwd })).text
}

t.test('myelin config check reports each mistake, and never shows the client secret', async t => {
  t.notMatch(await check({}), /Errors|has no effect|hunter2/)
  const cases: [Record<string, string>, RegExp][] = [
    [{ 'myelin.oidc.issuer': '' }, /Set myelin.oidc.issuer/],
    [{ 'myelin.oidc.issuer': 'http://id.example.com' }, /must use https/],
    [{ 'myelin.oidc.issuer': 'https://a:hunter2@id.example.com' }, /no credentials/],
    [{ 'myelin.oidc.algorithms': 'RS256,HS256' }, /only asymmetric/],
    [{ 'myelin.oidc.issuer': 'https://login.microsoftonline.com/common/v2.0' }, /must name one tenant/],
    [{ 'myelin.oidc.algorithms': 'none' }, /only asymmetric/],
    [{ 'myelin.oidc.roles.operators': 'KING@default' }, /"KING@default", which is not ROLE/],
    [{ 'myelin.oidc.roles.operators': 'ADMIN@' }, /"ADMIN@", which is not ROLE/],
    [{ 'myelin.oidc.session-lifetime': '2h' }, /Errors:\n.*session-lifetime/],
    [{ 'myelin.oidc.audience': 'dashboard' }, /Errors:\n.*ID tokens would be accepted/],
    [{ 'myelin.oidc.audience': '', [`${OAUTH2}.enabled`]: 'false' }, /has nothing to do/],
    [{ [`${REGISTRATION}.oidcclient.client-id`]: '' }, /client-id must be set/],
    [
      { [`${REGISTRATION}.oidcclient.redirect-uri`]: 'https://example.com/back' },
      /ends with \/login\/oauth2\/code\/oidcclient/
    ],
    [{ [`${OAUTH2}.request-params.state`]: 'fixed' }, /would replace a parameter/],
    [{ 'axoniq.axonserver.accesscontrol.enabled': 'false' }, /Errors:\n.*anyone would have access/],
    [
      { 'myelin.plugins': '-dashboard' },
      /Warnings:[\s\S]*oauth2.enabled .* without the plugin oidc.* Add \+oidc to myelin.plugins/
    ],
    [
      { 'myelin.plugins': '-dashboard', 'axoniq.axonserver.accesscontrol.enabled': 'false' },
      /Errors:\n.*add \+oidc to myelin.plugins/
    ]
  ]
  for (const [changes, expected] of cases) {
    const text = await check(changes)
    t.match(text, expected, JSON.stringify(changes))
    t.notMatch(text, 'hunter2')
  }
})

t.test('the properties in the guide are valid', async t => {
  const guide = readFileSync(join(repository, 'docs/how-to/use-openid-connect.md'), 'utf8')
  const properties = [...guide.matchAll(/```properties([^`]+)```/g)].map(([, block]) => block).join('')
  const { text } = await checkServerConfiguration({
    argv: ['--axoniq.axonserver.accesscontrol.enabled=true'],
    env: { OIDC_CLIENT_SECRET: 'hunter2' },
    cwd: t.testdir({ 'axonserver.properties': properties })
  })
  t.match(text, 'myelin.oidc.roles./platform/operators')
  t.notMatch(
    text,
    /Warnings:[\s\S]*(oidc|oauth2)[\s\S]*Properties set|Errors:[\s\S]*(oidc|oauth2)[\s\S]*Properties set|without effect|hunter2/
  )
})

t.test("Axon Server's properties for Google need only a role mapping", async t => {
  const google = {
    [`${OAUTH2}.enabled`]: 'true',
    [`${OAUTH2}.mode`]: 'google',
    [`${OAUTH2}.username-map.google`]: 'email',
    [`${REGISTRATION}.google.client-id`]: 'id',
    [`${REGISTRATION}.google.scope`]: 'email',
    [`${REGISTRATION}.oidcclient.client-id`]: 'unused'
  }
  t.throws(() => readOptions(createSettings(google) as Settings), /No claim is mapped to a role/)
  const options = readOptions(
    createSettings({ ...google, 'myelin.oidc.roles[ann@example.com]': 'ADMIN' }) as Settings
  )
  t.match(options, {
    issuer: 'https://accounts.google.com',
    login: { clientId: 'id', scope: 'openid email', mapping: { nameClaim: 'email' } }
  })
  t.same([...options.mapping.roles], [['ann@example.com', ['ADMIN']]])
})

t.test('claim values that differ only in case or punctuation keep their own roles', async t => {
  const values = ['ann.lee@example.com', 'annlee@example.com', 'team-a', 'team_a', 'Admins', 'admins', '1001']
  const mapping = values.map(value => [`myelin.oidc.roles[${value}]`, 'READ'])
  const required = { 'myelin.oidc.issuer': 'https://id.example.com', 'myelin.oidc.audience': 'myelin' }
  const options = readOptions(createSettings({ ...required, ...Object.fromEntries(mapping) }) as Settings)
  t.same([...options.mapping.roles.keys()], values)
})
