import t from 'tap'
import { createClient } from '../../src/client/index.js'
import { Admission } from '../../src/kernel/index.js'
import { LocalTransportToken } from '../../src/local-client/index.js'
import { definePlugin } from '../../src/plugin-api.js'
import { ALL_RIGHTS } from '../../src/wire/index.js'
import { testClientContract } from '../client/contract/index.js'
import { CONTEXTS } from '../client/support/servers.js'
import { testOwner } from '../support/admission.js'
import { allSettled } from '../support/cluster-processes.js'
import { testServer } from '../support/test-server.js'

t.test('the client keeps its contract in process', async t => {
  let create!: Parameters<typeof testClientContract>[1]
  // The suite sets options that `Clients` does not offer, so this uses the channel below it.
  const plugin = definePlugin({
    name: 'contract',
    version: '1.0.0',
    kernel: '*',
    inject: { transport: LocalTransportToken, admission: Admission },
    start({ transport, admission }) {
      create = (kind, options) => {
        const origin = {
          context: CONTEXTS[kind],
          rights: ALL_RIGHTS,
          memory: admission.memory.reserve(testOwner())
        }
        return createClient(
          { open: (path, listener) => transport.open(path, origin, listener), close: async () => {} },
          options
        )
      }
    }
  })
  const server = await testServer(t, { plugins: [plugin] })
  await server.run('register-context', '-c', CONTEXTS.dcb, '-g', 'default', '--dcb')
  await allSettled(server.url)
  await testClientContract(t, create)
})
