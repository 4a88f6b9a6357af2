import t from 'tap'
import { Client, ContextConfig, definePlugin } from '../../src/plugin-api.js'
import { becomes } from '../support/retry.js'
import { testServer } from '../support/test-server.js'

const careless = definePlugin({
  name: 'careless',
  version: '1.0.0',
  kernel: '*',
  perContext: {
    config: [{ name: 'token', type: 'string', default: null, sensitive: true, doc: 'A token.' }],
    roles: ['READ_EVENTS', 'SUBSCRIBE_COMMAND_HANDLER'],
    inject: { client: Client, config: ContextConfig },
    async lead({ client, config }, signal) {
      const fail = () => Promise.reject(new Error(`${config.string('token')} was refused`))
      await client.commands.handle('Fail', fail, { signal })
      await client.events.subscribe('careless', fail, { signal })
    }
  }
})

t.test("the errors of an activation's handlers leave the node without its secrets", async t => {
  const server = await testServer(t, { plugins: [careless], secrets: { token: 'hunter2' } })
  await server.activate('careless', { token: 'secret:token' })
  await server.client.events.append([{ type: 'Noted' }])
  const streamError = async () =>
    /[^"]* was refused/.exec(await (await fetch(`${server.url}/internal/persistent-streams`)).text())?.[0]
  await becomes('the stream is in error', streamError, '****** was refused')
  await t.rejects(server.client.commands.dispatch({ type: 'Fail' }), { message: /\*{6} was refused/ })
  t.match(JSON.stringify(server.log), /at fail [^}]*plugin's handler failed/)
  t.notMatch(JSON.stringify(server.log), 'hunter2')
})
