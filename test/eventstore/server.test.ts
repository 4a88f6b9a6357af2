import t from 'tap'
import { SearchClient } from '../plugins/add-ons/search/search-client.js'
import { BytesClient } from '../support/bytes-client.js'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'

// The quick test of how the plugins `eventstore`, `journal`, `rocksdb` and `search` work together.
let server = await ServerProcess.start()
t.teardown(() => server.remove())
const engine = process.env.MYELIN_TEST_ENGINE

t.test(
  'the server uses the engine that this run is meant to test',
  { skip: engine === undefined && 'set MYELIN_TEST_ENGINE to the package of an engine' },
  async t => {
    t.match(server.output, `state store opened engine="${engine} `)
    t.notMatch(server.output, /aborts the process/, 'the log does not say why other engines were skipped')
  }
)

t.test('events survive a shutdown and a kill, and a search finds them', async t => {
  // A shutdown writes a checkpoint to the state store. After a kill, the later events come from the journal.
  for (const [round, signal] of (['SIGTERM', 'SIGKILL'] as const).entries()) {
    const events = new EventClient(server.address)
    await events.append('a', 2 * round, 2)
    events.close()
    await server.stop(signal)
    server = await ServerProcess.start({ directory: server.directory })
  }
  const events = new EventClient(server.address)
  const client = new BytesClient(server.address)
  t.teardown(() => {
    events.close()
    client.close()
  })
  await t.rejects(events.append('a', 0, 1), /expected 4/)
  const search = new SearchClient(client, { query: 'token > 0 | select(aggregateSequenceNumber)' })
  t.equal(await search.ended, 'OK')
  t.same(search.received, ['columns', '1', '2', '3', 'filesCompleted'])
})
