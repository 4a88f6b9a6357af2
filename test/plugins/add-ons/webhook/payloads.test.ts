import t from 'tap'
import { setUp } from './server-fixture.js'

t.test('payloads and metadata arrive unchanged', async t => {
  const { receiver, server, activate } = await setUp(t)
  const json = '{"id": 9007199254740993, "price": 1.10, "name": "Zoë 店"}'
  const others = [
    Buffer.from([0xff, 0, 1]),
    Buffer.from('1}],"events":[{"position":7'),
    Buffer.from('<a/>'),
    Buffer.of()
  ]
  const aggregate = { type: 'Order', id: 'o"1', sequence: 0 }
  const metadata = { text: 'a', count: 3, flag: true, ratio: Number.NaN, raw: Buffer.from('hi') }
  const head = { id: 'first', type: 'Placed', version: '2', timestamp: 1234, aggregate }
  await server.client.events.append([{ ...head, metadata, data: Buffer.from(json) }])
  await server.client.events.append(others.map(data => ({ type: 'Other', data })))
  await activate()
  await receiver.hasAccepted(0, 1, 2, 3, 4)
  const { body } = receiver.accepted[0]!
  t.ok(
    body.startsWith('{"context":"default","events":[{"position":0,') && body.includes(`"data":${json}}`),
    body
  )
  t.strictSame(receiver.events[0], {
    ...head,
    position: 0,
    isReplay: false,
    metadata: { ...metadata, ratio: 'NaN', raw: { base64: 'aGk=' } },
    data: JSON.parse(json)
  })
  t.strictSame(
    receiver.events.slice(1).map(({ data, dataBase64 }) => [data, dataBase64]),
    others.map(bytes => [undefined, bytes.toString('base64')])
  )
})
