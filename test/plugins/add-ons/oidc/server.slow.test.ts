import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { runInProcess } from '../../../support/command-line.js'
import { EventClient } from '../../../support/event-client.js'
import { ServerProcess } from '../../../support/server-process.js'
import { until } from '../../../support/until.js'
import { call } from '../../rest/http-client.js'
import { CLIENT_SECRET, IdentityProvider } from './identity-provider.js'

t.test(
  'a node starts while the provider is down, and accepts its tokens once it is back',
  { timeout: 120_000 },
  async t => {
    const provider = await IdentityProvider.start(t)
    const token = await provider.accessToken()
    provider.goDown()
    const server = await ServerProcess.start({
      properties: {
        ...provider.properties(),
        'management.endpoints.web.exposure.include': '*',
        'logging.level.root': 'DEBUG'
      }
    })
    t.teardown(() => server.remove())
    const send = (path: string, Authorization: string, body?: object) =>
      call(server.url + path, body ? 'POST' : 'GET', {
        headers: { Authorization, 'Content-Type': 'application/json' },
        body: body ? JSON.stringify(body) : null
      })
    const connect = (secret: string) => {
      const client = new EventClient(server.address, 'default', secret)
      t.teardown(() => client.close())
      return client
    }
    const systemToken = readFileSync(join(server.directory, 'security', '.token'), 'utf8').trim()
    const status = async () => (await runInProcess(['status', '-S', server.url, '-t', systemToken])).output
    const headers = { 'AxonIQ-Access-Token': systemToken }
    const asSystem = (path: string) => call(server.url + path, 'GET', { headers })
    const ann = { userName: 'ann', password: 'secret', roles: ['MONITOR@default'] }
    await call(`${server.url}/v1/users`, 'POST', {
      headers: { ...headers, 'Content-Type': 'application/json' },
      body: JSON.stringify(ann)
    })
    t.equal(
      (await send('/v1/public/user', `Basic ${btoa('ann:secret')}`)).status,
      200,
      'a registered user is not locked out'
    )
    t.match(await send('/v1/public/user', `Bearer ${token}`), { status: 503, text: /AXONIQ-1500/ })
    await t.rejects(connect(token).lastToken(), /UNAVAILABLE/)
    await until('the status reports the outage', async () =>
      /WARNING.*The identity provider is unavailable/.test(await status())
    )

    provider.fault = undefined
    await until(
      'the token is accepted',
      async () => (await send('/v1/public/user', `Bearer ${token}`)).status === 200
    )
    await connect(token).append('order', 0, 1)
    t.equal(
      await connect(await provider.craft({ padding: 'a'.repeat(9000) })).lastToken(),
      0,
      'a token of 12 KB'
    )
    await t.rejects(connect(await provider.accessToken('urn:other')).lastToken(), /PERMISSION_DENIED/)
    await server.waitFor(/rejected a bearer token/, 10_000)

    const namesake = `Bearer ${await provider.craft({ sub: 'ann', roles: ['operators'] })}`
    t.equal(
      (await send('/v1/users', namesake, { ...ann, password: 'changed' })).status,
      200,
      "it is not the caller's own account"
    )
    await server.waitFor(/\[oidc:ann\] POST \/v1\/users/, 10_000)

    const brief = connect(await provider.craft({ exp: Date.now() / 1000 + 3 }))
    await t.rejects(
      brief.read(2),
      /credentials of oidc:shop are no longer valid/,
      'an open stream ends after its token expires'
    )
    t.notMatch(await status(), /identity provider/)

    const env = await asSystem('/actuator/env')
    t.match(env.text, 'client-secret')
    for (const text of [env.text, (await asSystem('/actuator/health')).text, server.output]) {
      t.notMatch(text, CLIENT_SECRET)
      t.notMatch(text, token)
    }
    t.equal(await server.stop(), 0)
  }
)
