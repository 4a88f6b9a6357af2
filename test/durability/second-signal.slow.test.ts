import { join } from 'node:path'
import t from 'tap'
import { EventClient } from '../support/event-client.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'

const BUILT_IN =
  'clients,grpc,tls,journal,peers,raft,rocksdb,interceptors,eventstore,messaging,cluster,plugin-state,context-plugins,routing,rest'

// test/kernel/command-line.slow.test.ts sends the signals in the other order.
t.test(
  'SIGTERM during shutdown terminates the process immediately without losing acknowledged events',
  async t => {
    // This plugin is stopped first and hangs, so the event store is still running when the second signal arrives.
    const slow = join(repository, 'test/kernel/fixtures/process')
    const properties = { 'myelin.plugins': `${BUILT_IN},${slow}`, 'test.mode': 'stops-forever' }
    const server = await ServerProcess.start({ properties })
    t.teardown(() => server.remove())
    t.teardown(() => server.stop('SIGKILL'))
    const client = new EventClient(server.address)
    let acknowledged = 0
    const appending = (async () => {
      for (;;) {
        await client.append('aggregate', acknowledged, 1)
        acknowledged++
      }
    })().catch(() => {})
    while (acknowledged < 20) await new Promise(resolve => setImmediate(resolve))
    const stopping = server.stop('SIGINT')
    await server.waitFor(/: stopping/, 10_000)
    t.equal(await server.stop('SIGTERM'), 143)
    await Promise.all([stopping, appending])
    client.close()

    const again = await ServerProcess.start({ directory: server.directory })
    t.teardown(() => again.stop('SIGKILL'))
    const reader = new EventClient(again.address)
    const last = await reader.lastToken()
    t.ok(
      last === acknowledged - 1 || last === acknowledged,
      `${acknowledged} acknowledged, ${last + 1} stored`
    )
    reader.close()
    t.equal(await again.stop(), 0)
  }
)
