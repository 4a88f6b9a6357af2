import t from 'tap'
import { Client, definePlugin, PluginState, type PluginState as State } from '../../src/plugin-api.js'
import type { TestServer } from '../../src/testing.js'
import { allSettled } from '../support/cluster-processes.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'
import { label, labelOfNext } from './fixtures.js'

const statusOf = (server: TestServer) => server.run('status').catch((error: Error) => error.message)

t.test(
  'a plugin is configured, activated, paused and unregistered per context, without a restart',
  async t => {
    const server = await testServer(t, { plugins: [label] })
    await server.run('register-context', '-c', 'other', '-g', 'default')
    await allSettled(server.url)
    await server.run('configure-plugin', '-p', 'label', '-prop', 'text=one')
    t.equal(await labelOfNext(server), undefined)
    await server.run('activate-plugin', '-p', 'label')
    await server.activate('label', { text: 'other' }, 'other')
    t.same([await labelOfNext(server), await labelOfNext(server, 'other')], ['one', 'other'])
    await server.run('configure-plugin', '-p', 'label', '-c', 'default', '-prop', 'label:text=two, or three')
    t.match(await labelOfNext(server), /^two, ?or three$/)

    await server.run('pause-plugin', '-p', 'label', '-c', 'default')
    t.same([await labelOfNext(server), await labelOfNext(server, 'other')], [undefined, 'other'])
    t.match(await server.run('plugins'), /label +1\.2\.0 +default +Registered +test\n +other +Active/)
    await server.run('activate-plugin', '-p', 'label', '-c', 'default', '-v', '^1.0.0')
    t.match(await labelOfNext(server), /^two/)
    t.match(await server.run('plugins'), 'label may run in default in the versions ^1.0.0')

    await server.run('unregister-plugin', '-p', 'label', '-c', 'default')
    await t.rejects(server.run('activate-plugin', '-p', 'label', '-c', 'default'), {
      message: /AXONIQ-2701.*text is required/
    })
    await server.run('delete-plugin', '-p', 'label')
    t.equal(await labelOfNext(server, 'other'), undefined)
    await t.rejects(server.run('upload-plugin', '-f', 'x.jar'), { message: /cannot be uploaded/ })
  }
)

t.test(
  "work on the leader has the plugin's client and state, and its failure does not affect the context",
  async t => {
    let runs = 0
    let state!: State
    const counter = definePlugin({
      name: 'counter',
      version: '1.0.0',
      kernel: '*',
      perContext: {
        roles: ['READ_EVENTS'],
        inject: { client: Client, state: PluginState },
        async lead(injected, signal) {
          state = injected.state
          if (++runs === 1) await injected.client.events.append([{ type: 'Forbidden' }])
          for await (const { position } of injected.client.events.stream({ signal }))
            await state.put(new Map([['last', String(position)]]))
        }
      }
    })
    const server = await testServer(t, { plugins: [counter] })
    await server.activate('counter')
    await server.client.events.append([{ type: 'One' }, { type: 'Two' }])
    await until('the second run has read the events', async () => (await state.get(['last']))[0] === '1')
    t.match(
      await server.run('plugins'),
      /counter is not working in default on test: .*must declare one of these roles/
    )
    await until('the status names it', async () =>
      /plugin counter is not working/.test(await statusOf(server))
    )

    t.same(
      [
        ...(await state.putIfAbsent(
          new Map([
            ['last', 'x'],
            ['new', 'y']
          ])
        ))
      ],
      [
        ['last', '1'],
        ['new', 'y']
      ]
    )
    await state.put(new Map([['new', undefined]]))
    t.same(await state.get(['new']), [undefined])
    await t.rejects(state.put(new Map([['large', 'x'.repeat(65 * 1024)]])), RangeError)
    await server.run('pause-plugin', '-p', 'counter')
    await server.client.events.append([{ type: 'Three' }])
    await until('the status is OK', async () => /OK/.test(await statusOf(server)))
    t.same([runs, await state.get(['last'])], [2, ['1']])
  }
)
