import t from 'tap'
import { connect } from '../../src/client/entry.js'
import { testClientContract } from './contract/index.js'
import { CONTEXTS, startServer } from './support/servers.js'

// Each side meets the other's own HTTP/2, so that neither can rely on a mistake that both make.
for (const [clientSide, serverSide] of [
  ['grpc-js', 'own'],
  ['own', 'grpc-js']
] as const)
  t.test(
    `the client keeps its contract with the transport ${clientSide}, and ${serverSide} in the server`,
    async t => {
      const { address } = await startServer(t, { 'myelin.grpc.transport': serverSide })
      await testClientContract(t, (kind, options) =>
        connect({ servers: [address], context: CONTEXTS[kind], transport: clientSide, ...options })
      )
    }
  )
