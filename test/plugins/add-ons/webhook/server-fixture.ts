import type { Test } from 'tap'
import type { TestServerOptions } from '../../../../src/testing.js'
import { testServer } from '../../../support/test-server.js'
import { until } from '../../../support/until.js'
import { KEY, TestReceiver } from './receiver-fixture.js'

/** Starts a receiver, and a node in this process that has loaded the plugin. */
export async function setUp(t: Test, options: TestServerOptions = {}) {
  const receiver = await TestReceiver.start(t)
  const server = await testServer(t, {
    plugins: ['webhook'],
    secrets: { shop: KEY, bad: 'hunter2' },
    ...options
  })
  const stream = `${server.url}/internal/persistent-streams/myelin-webhook`
  return {
    receiver,
    server,
    activate: (config = {}) =>
      server.activate('webhook', { url: receiver.url, 'signing-key': 'secret:shop', ...config }),
    append: (...types: string[]) => server.client.events.append(types.map(type => ({ type, data: {} }))),
    status: () => server.run('status').catch((error: Error) => error.message),
    changeStream: async (method: string, suffix = '') => t.ok((await fetch(stream + suffix, { method })).ok),
    hasClients: (count: number) =>
      until(`the stream has ${count} clients`, async () =>
        (await (await fetch(`${server.url}/actuator/metrics/myelin.streams.clients`)).text()).includes(
          `"value":${count}`
        )
      )
  }
}
