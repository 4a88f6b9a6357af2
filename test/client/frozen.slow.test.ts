import t from 'tap'
import { type Client, connect } from '../../src/client/entry.js'
import { resolveOptions } from '../../src/client/options.js'
import { FaultyProxy } from './support/faulty-proxy.js'
import { collect, unique } from './support/helpers.js'
import { startServer } from './support/servers.js'

/** The messages go to the frozen client's own handlers, which have to register again first. */
const CALLS: Record<string, (client: Client, type: string) => Promise<unknown>> = {
  append: ({ events }, type) => events.append([{ type }]),
  schedule: ({ events }, type) => events.schedule({ type }, { after: '1h' }),
  read: ({ events }) => events.head(),
  command: ({ commands }, type) => commands.dispatch({ type }),
  query: ({ queries }, type) => queries.first({ type }),
  'subscription query': ({ queries }, type) => collect(queries.subscribe({ type }), 1)
}

t.test('the first call after the process was frozen succeeds', async t => {
  const server = await startServer(t)
  const system = resolveOptions({}).clock

  for (const [fate, advancing] of [
    ['closed', 'monotonicMs'],
    ['dropped silently', 'now'],
    ['kept', 'now']
  ] as const) {
    await t.test(`its connection was ${fate}, and only ${advancing}() has advanced`, async t => {
      const checks = Object.entries(CALLS).map(async ([name, call]) => {
        let frozenMs = 0
        const clock = { ...system, [advancing]: () => system[advancing]() + frozenMs }
        const proxy = await FaultyProxy.start(t, server.grpcPort)
        const type = unique('Thawed')
        // With rare heartbeats, a slow machine is not mistaken for a dropped connection.
        const heartbeatMs = fate === 'kept' ? 60_000 : 2_000
        const client = await connect({
          servers: [proxy.address],
          clientId: type,
          clock,
          heartbeatMs,
          retryTimeoutMs: 0,
          onError() {}
        })
        t.teardown(() => client.close())
        await client.commands.handle(type, () => 'done')
        await client.queries.handle(type, () => 'done')
        if (fate === 'closed') proxy.cutAll()
        if (fate === 'dropped silently') proxy.dropAll()
        frozenMs = 60_000
        await t.resolves(call(client, type), name)
        t.equal(proxy.accepted, fate === 'kept' ? 1 : 2)
        if (fate === 'dropped silently') proxy.cutAll()
      })
      await Promise.all(checks)
    })
  }
})
