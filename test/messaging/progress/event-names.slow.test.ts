import { once } from 'node:events'
import t from 'tap'
import { StreamEventsRequest } from '../../../src/wire/generated/dcb.js'
import { encodeMessage } from '../../../src/wire/index.js'
import { joined, start } from '../../plugins/add-ons/encryption/server-fixture.js'
import { BytesClient } from '../../support/bytes-client.js'
import { at, reportOver } from './fixtures.js'

t.test("a processor's event names are those of its own connection, also with encrypted events", async t => {
  const server = await start(t, { dcb: true })
  await server.events.append([joined('7'), { type: 'Left' }])
  for (const [id, name] of Object.entries({ old: ['Joined'], new: ['Joined', 'Left'] })) {
    const client = new BytesClient(server.address)
    t.teardown(() => client.close())
    const stream = reportOver(client, id, { ...at(1), processorName: id })('event.dcb.DcbEventStore/Stream')
    stream.end(
      encodeMessage(StreamEventsRequest, {
        fromSequence: 0,
        criterion: [{ tagsAndNames: { name, tag: [] } }]
      })
    )
    await once(stream, 'data')
  }
  const wait = (id: string, events: string, timeoutMs = 700) =>
    server.get(`/internal/processors/${id}/wait?events=${events}&timeoutMs=${timeoutMs}`)
  t.match(await wait('old', 'Joined', 20_000), '"position":2')
  t.match(await wait('new', 'Joined'), /must list exactly/)
  await server.events.append([joined('8')])
  await server.shred('8')
  t.match(await wait('old', 'Joined'), /old has not passed event 2, so it is 1 event behind\./)
})
