import { join } from 'node:path'
import t from 'tap'
import type { EventPage } from '../../plugins/add-ons/dashboard/state.js'
import { ConfirmationWithConsistencyMarker } from '../../src/wire/generated/event.js'
import { decodeMessage } from '../../src/wire/index.js'
import { GrpcClient } from '../plugins/messaging/grpc-fixture.js'
import { BytesClient } from '../support/bytes-client.js'
import { runInProcess, runMyelin } from '../support/command-line.js'
import { appendRequest, tagsRequest } from '../support/dcb-messages.js'
import { EventClient, testEvent } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'

const PACKAGE = '/io.axoniq.axonserver.grpc.event'
const DCB = `${PACKAGE}.dcb.DcbEventStore`

t.test(
  'a converted context serves both aggregate and DCB calls, and stays converted',
  { timeout: 400_000 },
  async t => {
    const root = testDirectory(t, { node: {}, restored: {} })
    const start = (name: string) => ServerProcess.start({ directory: join(root, name) })
    let server = await start('node')
    t.teardown(() => server.stop('SIGKILL'))
    const myelin = (...args: string[]) => runInProcess([...args, '-S', server.url])
    const get = async (path: string) => (await fetch(server.url + path)).text()
    const numbers = async () =>
      [...(await get('/v1/events?aggregateId=a')).matchAll(/"aggregateSequenceNumber":(\d+)/g)].map(
        ([, text]) => Number(text)
      )
    const post = (aggregateSequenceNumber: number) =>
      fetch(`${server.url}/v1/events`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({
          messages: [
            {
              aggregateIdentifier: 'a',
              aggregateType: 'Order',
              aggregateSequenceNumber,
              payload: { type: 'Posted', data: '{}' }
            }
          ]
        })
      })
    const events = new EventClient(server.address)
    const client = new BytesClient(server.address)
    t.teardown(() => [events.close(), client.close()])

    await events.append('b', 0, 3)
    await events.append('a', 0, 2)
    await client.unary(`${PACKAGE}.EventStore/AppendSnapshot`, testEvent('b', 1))
    const streamed = events.read(8, 300_000)
    const getHead = () => client.unary(`${DCB}/GetHead`, Buffer.alloc(0))
    await t.rejects(getHead(), /myelin convert-context -c default/)
    for (const context of ['nowhere', '_admin'])
      t.not((await myelin('convert-context', '-c', context, '--yes')).exitCode, 0)
    const application = new GrpcClient(server.grpcPort, 'default')
    t.teardown(() => application.close())
    application
      .platformStream()
      .send({ $case: 'register', value: { clientId: '1', componentName: 'shop', tags: {}, version: '4.11' } })
    await until('the application is connected', async () =>
      (await get('/v1/components/clients')).includes('shop')
    )
    t.match(await runMyelin(['convert-context', '-c', 'default', '--yes', '-S', server.url]), {
      exitCode: 0,
      errors: /cannot be undone.*aggregate cache.*\nshop +1 .*No backup of default is known/s,
      output: /cannot be undone/
    })
    t.match(await myelin('convert-context', '-c', 'default', '--yes'), {
      exitCode: 0,
      errors: /^$/,
      output: /already a DCB context/
    })
    await until('DCB calls are served', () => getHead().then(Boolean, () => false))

    await client.unary(
      `${DCB}/Append`,
      appendRequest([{ id: '1', name: 'Paid', tags: ['Order=a', 'till=1'] }])
    )
    const confirmation = await client.unary(`${PACKAGE}.EventStore/AppendEvent`, testEvent('b', 3))
    t.same(decodeMessage(ConfirmationWithConsistencyMarker, confirmation), {
      success: true,
      consistencyMarker: { token: 7 }
    })
    t.match(await (await post(2)).text(), /AXONIQ-2000.*expected 6|expected 6.*AXONIQ-2000/)
    t.ok((await post(6)).ok)
    t.same(await numbers(), [0, 1, 5, 7])
    t.equal(
      (await streamed).map(({ aggregate, sequence }) => aggregate + sequence).join(),
      'b0,b1,b2,a0,a1,a5,b6,a7'
    )

    await t.test('search and the dashboard show the current tags of events', async t => {
      await client.unary(`${DCB}/AddTags`, tagsRequest(4, ['till=1']))
      await client.unary(`${DCB}/RemoveTags`, tagsRequest(5, ['till=1']))
      const search = async (query: string) =>
        (await runMyelin(['events', `${query} | last 100 years`, '-S', server.url])).output
          .trim()
          .split(/\s+/)
      t.same(await search('tags contains "till=1" | select(token)'), ['token', '4'])
      const only = '["Order=a"]'
      t.same(await search('aggregateIdentifier = "a" | select(tags)'), [
        'tags',
        only,
        '["Order=a","till=1"]',
        only,
        only
      ])
      const page = async (query: string) => {
        const { events, previousPage, nextPage }: EventPage = JSON.parse(
          await get(`/internal/dashboard/events?context=default&count=2&${query}`)
        )
        return [previousPage, ...events.map(({ position, tags }) => `${position} ${tags}`), nextPage]
      }
      t.same(await page('from=4'), [undefined, '4 Order=a,till=1', '5 Order=a', undefined])
      t.same(await page('aggregate=a&from=1'), [0, '1 Order=a,till=1', '5 Order=a', 7])
      t.same(await page('aggregate=a'), [0, '5 Order=a', '7 Order=a', 8])
    })

    t.match(await myelin('register-context', '-c', 'second'), { exitCode: 0 })
    t.match(await myelin('backup', 'create', 'saved'), { exitCode: 0 })
    t.match(
      (await myelin('convert-context', '-c', 'second', '--yes')).errors,
      /last backup of second is \d+ s old/
    )
    await server.stop('SIGKILL')
    t.match(await runMyelin(['backup', 'restore', join(root, 'node', 'saved')], join(root, 'restored')), {
      exitCode: 0
    })
    for (const name of ['node', 'restored']) {
      server = await start(name)
      t.ok((await post(8)).ok)
      t.same(await numbers(), [0, 1, 5, 7, 8], name)
      t.match(await get('/v1/snapshots?aggregateId=b'), /"aggregateSequenceNumber":1/)
      t.match(await get('/v1/cluster/download-template'), /dcbContext: true/)
      await server.stop('SIGKILL')
    }
  }
)
