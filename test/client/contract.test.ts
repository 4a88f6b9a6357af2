import t from 'tap'
import { connect } from '../../src/client/entry.js'
import { testClientContract } from './contract/index.js'
import { CONTEXTS, startServer } from './support/servers.js'

t.test('the client keeps its contract over gRPC', async t => {
  const { address } = await startServer(t)
  await testClientContract(t, (kind, options) =>
    connect({ servers: [address], context: CONTEXTS[kind], ...options })
  )
})
