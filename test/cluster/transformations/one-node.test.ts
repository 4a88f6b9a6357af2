import { join } from 'node:path'
import t from 'tap'
import { TransformationState } from '../../../src/wire/generated/event.js'
import { encodeInt64Fields, wrapMessage } from '../../../src/wire/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { Tab, withBrowser } from '../../support/browser.js'
import { runMyelin, until } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { filesWith } from '../../support/files-with.js'
import { ServerProcess } from '../../support/server-process.js'
import { TransformationClient } from '../../support/transformation-client.js'

const PACKAGE = '/io.axoniq.axonserver.grpc.event'
/** No four letters repeat, so the compression of the state store leaves its first occurrence as it is. */
const SECRET = 'Qx7#Zk9!Wv3'

t.test('erasing the data of a person', { timeout: 300_000 }, async t => {
  const root = t.testdir({ node: {}, restored: {} })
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
    await until('it is applied', async () => (await client.newest())!.state === TransformationState.APPLIED)
  }
  const backUp = async (name: string) =>
    t.equal((await runMyelin(['backup', 'create', name, '-S', server.url])).errors, '')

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
  for (const place of [/\.journal/, /\/state\//]) t.match(filesWith(server.directory, SECRET).join(), place)
  await client.call('Compact')
  await server.waitFor(/no longer hold the old content/, 60_000)
  // RocksDB deletes the files that it has compacted in a thread of its own.
  await until(
    'journal and state store have lost it too',
    () => filesWith(server.directory, SECRET).length === 0
  )
  t.match(await client.newest(), {
    version: 2,
    sequence: 1,
    context: 'default',
    applyRequester: '<anonymous>'
  })

  await t.test('the dashboard shows it', withBrowser(), async t => {
    const tab = await Tab.open(t)
    await tab.page.goto(`${server.url}/#contexts?name=default`)
    await tab.shows(
      /to 9 letters Applied 2 .*to 17 letters Applied 2 .*Progress of transformations.* 0 Erased/
    )
  })

  await backUp('after')
  t.not(filesWith(join(root, 'backups/before'), SECRET).length, 0, 'an earlier backup stays as it was')
  t.same(filesWith(join(root, 'backups/after'), SECRET), [])
  t.equal((await runMyelin(['backup', 'restore', '../backups/after'], join(root, 'restored'))).errors, '')
  const restored = await start('restored', { 'axoniq.axonserver.event-transformation.enabled': 'false' })
  t.same(
    await restored.client.call('ListAggregateEvents', [wrapMessage(1, Buffer.from('jane'))], 'EventStore'),
    jane('anonymous')
  )
  await t.rejects(restored.client.start(''), /Transformations are disabled/)
})
