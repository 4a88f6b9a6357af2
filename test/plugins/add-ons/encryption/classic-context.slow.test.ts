import t from 'tap'
import { rpcs } from '../../../../src/client/index.js'
import { collect } from '../../../client/support/helpers.js'
import { checkPaths, EMAIL, joined, json, start, subscribed } from './server-fixture.js'

t.test('every write and read of a classic context', async t => {
  const server = await start(t)
  const { events, client, get } = server
  const aggregate = (sequence: number) => ({ type: 'Member', id: '7', sequence })
  await events.append([{ ...joined('7'), aggregate: aggregate(0), metadata: { trace: 5 } }])
  await events.saveSnapshot({ type: 'Member', data: { email: EMAIL }, aggregate: aggregate(0) })
  const post = (path: string, body: unknown) =>
    fetch(server.url + path, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: json(body)
    })
  const payload = { type: 'Joined', revision: '', data: json(joined('7').data) }
  t.ok((await post('/v1/events', { messages: [{ payload: { ...payload, data: `${payload.data}` } }] })).ok)
  const event = rpcs.EventStore.AppendSnapshot.request.decode(Buffer.alloc(0))
  const scheduled = { ...event, messageIdentifier: 'scheduled', payload }
  await collect(client.call(rpcs.EventScheduler.ScheduleEvent, [{ instant: 0, event: scheduled }]))
  t.strictSame((await server.read(3))[0]!.metadata, { trace: 5 })

  const query = encodeURIComponent('select(payloadData)')
  await checkPaths(t, server, {
    stream: () => server.read(3),
    aggregate: () => collect(events.aggregate('7')),
    snapshot: () => collect(events.aggregate('7', { snapshot: true })),
    'persistent stream': () => subscribed(client),
    'REST events': () => get('/v1/events?aggregateId=7'),
    'REST snapshots': () => get('/v1/snapshots?aggregateId=7'),
    search: () => get(`/v1/search?query=${query}`),
    'snapshot search': () => get(`/v1/search?querySnapshots=true&query=${query}`),
    dashboard: async () =>
      (await get('/internal/dashboard/events')).replace(
        /eyJ[\w+/=]+/g,
        data => `${Buffer.from(data, 'base64')}`
      )
  })
})
