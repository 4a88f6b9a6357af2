import t from 'tap'
import { EventClient } from '../../../support/event-client.js'
import { ServerProcess } from '../../../support/server-process.js'
import { call } from '../../rest/http-client.js'
import { IdentityProvider } from './identity-provider.js'

t.test(
  "a node accepts its provider's tokens on both ports, and refuses one for another audience",
  async t => {
    const provider = await IdentityProvider.start(t)
    const server = await ServerProcess.start({ properties: provider.properties() })
    t.teardown(() => server.remove())
    const user = (token: string) =>
      call(`${server.url}/v1/public/user`, 'GET', { headers: { Authorization: `Bearer ${token}` } })
    const append = (token: string) => {
      const client = new EventClient(server.address, 'default', token)
      return client.append('order', 0, 1).finally(() => client.close())
    }

    const foreign = await provider.accessToken('urn:other')
    t.equal((await user(foreign)).status, 401)
    await t.rejects(append(foreign), /PERMISSION_DENIED/)

    const token = await provider.accessToken()
    t.match(await user(token), { status: 200, body: { user: 'oidc:shop', roles: ['USE_CONTEXT@default'] } })
    await t.resolves(append(token))
    t.match((await call(`${server.url}/login`)).text, 'Log in with Example ID')
  }
)
