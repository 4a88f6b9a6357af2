import { join } from 'node:path'
import t from 'tap'
import { TransformationState } from '../../../src/wire/generated/event.js'
import { encodeInt64Fields, wrapMessage } from '../../../src/wire/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { Tab, withBrowser } from '../../support/browser.js'
import { runInProcess, runMyelin } from '../../support/command-line.js'
import { EventClient } from '../../support/event-client.js'
import { filesWith } from '../../support/files-with.js'
import { ServerProcess } from '../../support/server-process.js'
import { testDirectory } from '../../support/test-directory.js'
import { TransformationClient } from '../../support/transformation-client.js'
import { until } from '../../support/until.js'

const PACKAGE = '/io.axoniq.axonserver.grpc.event'
/** No four-character sequence repeats, so the state store's compression leaves the first occurrence intact. */
const SECRET = 'Qx7#Zk9!Wv3'

t.test("a transformation and a compaction erase a person's data", { timeout: 300_000 }, async t => {
  const root = testDirectory(t, { node: {}, restored: {} })
  const start = async (name: string, properties = {}) => {
    const server = await ServerProcess.start({ directory: join(root, name), properties })
    const [client, events] = [new TransformationClient(server.address), new EventClient(server.address)]
    t.teardown(() => server.stop('SIGKILL').then(() => [client.close(), events.close()]))
    return { server, client, events }
  }
  const { server, client, events } = await start('node', {
    'axoniq.axonserver.controldb-backup-location': join(root, 'backups')
  })
  const jane = (text: string) => [0, 1].map(sequence => event('jane', sequence, 1000, text))
  const transform = async (text: string) => {
    const id = await client.start(`to ${text.length} letters`)
    t.equal(
      await client.replace(
        id,
        jane(text).map((event, token) => ({ sequence: token, token, event }))
      ),
      2
    )
    await t.rejects(client.call('TransformEvents'), /Request 0 of the transformation contains no change/)
    await client.apply(id, 1)
    await until(
      'the transformation is applied',
      async () => (await client.newest())!.state === TransformationState.APPLIED
    )
  }
  const backUp = async (name: string) =>
    t.equal((await runInProcess(['backup', 'create', name, '-S', server.url])).errors, '')

  await events.appendEncoded(jane(SECRET))
  await events.unary(`${PACKAGE}.EventStore/AppendSnapshot`, jane(SECRET)[0]!)
  const later = Buffer.concat([
    encodeInt64Fields([Date.now() + 1e9]),
    wrapMessage(2, event('', 0, 0, SECRET))
  ])
  const schedule = await events.unary(`${PACKAGE}.EventScheduler/ScheduleEvent`, later)
  await transform(`still ${SECRET}`)
  await backUp('before')
  await transform('anonymous')
  await events.unary(`${PACKAGE}.EventStore/AppendSnapshot`, jane('anonymous')[0]!)
  await events.unary(`${PACKAGE}.EventScheduler/CancelScheduledEvent`, schedule)
  for (const location of [/\.journal/, /\/state\//])
    t.match(filesWith(server.directory, SECRET).join(), location)
  await client.call('Compact')
  await server.waitFor(/no longer hold the old content/, 60_000)
  // RocksDB deletes compacted files in a background thread.
  await until(
    'the secret is gone from the journal and the state store too',
    () => filesWith(server.directory, SECRET).length === 0
  )
  t.match(await client.newest(), {
    version: 2,
    sequence: 1,
    context: 'default',
    applyRequester: '<anonymous>'
  })

  await t.test('the dashboard shows the transformations', withBrowser(), async t => {
    const tab = await Tab.open(t)
    await tab.page.goto(`${server.url}/#contexts?name=default`)
    await tab.shows(
      /to 9 letters Applied 2 .*to 17 letters Applied 2 .*Progress of transformations.* 0 Erased/
    )
  })

  await backUp('after')
  t.not(filesWith(join(root, 'backups/before'), SECRET).length, 0, 'an earlier backup is unchanged')
  t.same(filesWith(join(root, 'backups/after'), SECRET), [])
  t.equal((await runMyelin(['backup', 'restore', '../backups/after'], join(root, 'restored'))).errors, '')
  const restored = await start('restored', { 'axoniq.axonserver.event-transformation.enabled': 'false' })
  t.same(
    await restored.client.call('ListAggregateEvents', [wrapMessage(1, Buffer.from('jane'))], 'EventStore'),
    jane('anonymous')
  )
  await t.rejects(restored.client.start(''), /Transformations are disabled/)
})
