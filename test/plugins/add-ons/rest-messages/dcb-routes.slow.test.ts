import t from 'tap'
import { findPayloadSources } from '../../../../plugins/add-ons/rest-messages/dcb-json.js'
import { ServerProcess } from '../../../support/server-process.js'

const ADMIN_TOKEN = 'the-token-of-the-administrator'
const server = await ServerProcess.start({
  standalone: false,
  properties: {
    'axoniq.axonserver.standalone-dcb': 'true',
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.admin-token': ADMIN_TOKEN,
    'myelin.audit.messages': 'true'
  }
})
t.teardown(() => server.remove())

const tokenOf = (role: string) => (role === 'ADMIN' ? ADMIN_TOKEN : `the-token-of-role-${role}`)
async function send(role: string, path: string, body?: unknown) {
  const response = await fetch(server.url + path, {
    method: body === undefined ? 'GET' : 'POST',
    headers: { 'Content-Type': 'application/json', ...(role && { 'AxonIQ-Access-Token': tokenOf(role) }) },
    body: typeof body === 'string' ? body : (JSON.stringify(body) ?? null)
  })
  return { status: response.status, text: await response.text() }
}
const append = (body: unknown, query = '') => send('PUBLISH_EVENTS', `/v2/dcbEvents${query}`, body)
const source = (criteria: unknown, query = '?payloadContentType=application/json') =>
  send('READ_EVENTS', `/v2/dcbEvents/source${query}`, criteria)
const eventsOf = async (...args: Parameters<typeof source>) => JSON.parse((await source(...args)).text).events

await send('ADMIN', '/v1/context', { context: 'classic' })
await send('ADMIN', '/v1/context', { context: 'private', dcbContext: true })
for (const role of ['PUBLISH_EVENTS', 'READ_EVENTS'])
  await send('ADMIN', '/v1/applications', {
    name: role,
    token: tokenOf(role),
    roles: ['default', 'classic'].map(context => ({ context, roles: [role] }))
  })

await t.test(
  'contexts are listed in the form that scripts search for, to those who may see them',
  async t => {
    const { text } = await send('READ_EVENTS', '/v2/contexts')
    t.match(text, '"contextName":"default","dcbContext":true')
    t.match(text, '"contextName":"classic","dcbContext":false')
    t.notMatch(text, 'private')
  }
)

await t.test('events come back with their labels and exact payloads, and can be appended again', async t => {
  t.equal((await source([])).text, '{"events":[],"consistencyMarker":0}')
  const payload = '{"price": 12.50, "id":12345678901234567890,"payload":["é}"]}'
  const binary = Buffer.alloc(100_001, 0xfe).toString('base64')
  const first = `{"id":"e1","name":"Sold","version":"2","dateTime":"2026-01-31T13:00:00+01:00","metadata":{"by":"ada"},"payloadContentType":"application/json","payload":${payload}}`
  const second = JSON.stringify({ name: 'Scanned', payload: binary, labels: { seat: ['1', '2'] } })
  t.same(await append(`{"events":[{"event":${first},"labels":{"course":"17"}},{"event":${second}}]}`), {
    status: 200,
    text: '{"firstSequence":0,"consistencyMarker":2}'
  })
  t.match(
    (await source([{ labels: { course: '17' } }])).text,
    `"payload":${payload}}],"consistencyMarker":2}`
  )
  const events = await eventsOf([])
  t.has(events, [
    {
      id: 'e1',
      version: '2',
      dateTime: '2026-01-31T12:00:00.000Z',
      metadata: { by: 'ada' },
      labels: { course: '17' }
    },
    {
      sequence: 1,
      labels: { seat: ['1', '2'] },
      payloadContentType: 'application/octet-stream',
      payload: binary
    }
  ])
  t.same(await eventsOf([{ name: 'Sold', labels: { course: '18' } }]), [])
  t.equal((await eventsOf([], '?fromSequence=1&labels=false'))[0].labels, undefined)
  await server.waitFor(/\[PUBLISH_EVENTS\] sends/, 10_000)

  const exported = await eventsOf([], '')
  t.equal(exported[0].payload, Buffer.from(payload).toString('base64'))
  await append({ events: exported.map((event: object) => ({ event })) })
  t.same(
    await eventsOf([], '?fromSequence=2'),
    exported.map((event: object, i: number) => ({ ...event, sequence: i + 2 }))
  )
})

await t.test('a failed condition, bad input or a missing role stores nothing', async t => {
  const { consistencyMarker } = JSON.parse((await source([])).text)
  const events = [{ event: { name: 'Booked' }, labels: { room: '1' } }]
  const conditional = { events, condition: { consistencyMarker, criteria: [{ labels: { room: '1' } }] } }
  t.match(await append(conditional), { status: 200 })
  t.match(await append(conditional), { status: 409, text: /AXONIQ-2000/ })
  for (const [event, text] of [
    [{ name: 'A', payload: 'not Base64' }, /events\[1\].event.payload' must be Base64/],
    [{ name: 'A', dateTime: '2026-01-31T12:00:00' }, /time zone/],
    [{ name: 'A', labels: { a: 1 } }, /labels/],
    [{}, /name/]
  ] as const)
    t.match(await append({ events: [...events, { event }] }), { status: 400, text })
  const expanding = { labels: { ['k'.repeat(500_000)]: Array(4000).fill('') } }
  t.match(await source([expanding]), { status: 413 })
  t.match(await append({ events: [{ ...events[0], ...expanding }] }), { status: 413 })
  t.match(await append({ events }, '?context=classic'), { text: /AXONIQ-2311/ })
  t.match(await source([], '?context=classic'), { text: /AXONIQ-2311/ })
  t.match(await append({ events }, '?context=private'), { status: 403 })
  t.match(await source([], '?context=private'), { status: 403 })
  t.match(await send('READ_EVENTS', '/v2/dcbEvents', { events }), { status: 403 })
  t.match(await send('PUBLISH_EVENTS', '/v2/dcbEvents/source', []), { status: 403 })
  t.match(await send('', '/v2/contexts'), { status: 401 })
  t.equal(JSON.parse((await source([])).text).consistencyMarker, consistencyMarker + 1)
})

t.test('the source of a payload is found as JSON.parse finds its value', async t => {
  const text = `{"x":[{"event":{"payload":0}}],"events":[{"event":{"payload":1,"p\\u0061yload" : "a\\"],:" }},{"payload":2,"event":{}},
    {"event":{"metadata":{"payload":"3"},"payload":[[],{}]}}]}`
  t.same([...findPayloadSources(text)], ['"a\\"],:"', undefined, '[[],{}]'])
})
