import t from 'tap'
import { OpenStreamCall } from '../../../plugins/eventstore/streams/stream-service.js'
import { encodeEntry } from '../../../src/eventstore/core/entry.js'
import { encodeSortable } from '../../../src/eventstore/core/state/keys.js'
import { RetentionEntry } from '../../../src/eventstore/features/retention/retention-entries.js'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { StreamRequest, StreamSignal } from '../../../src/wire/generated/persistent-streams.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { Caller } from '../../peers/caller.js'
import { streamProperties } from '../../support/stream-client.js'
import { event } from '../store-fixture.js'
import { runPendingWork, StreamFixture } from './stream-fixture.js'

/** Opens the stream as a client with a store. `received` has the token of each event, the type of any other signal, and the error. */
async function openWithStore({ member }: StreamFixture) {
  const received: unknown[] = []
  const call = new Caller('', opened => new OpenStreamCall(opened, member.store))
  call.fail = error => void received.push(`${error}`)
  call.write = signal => {
    const { type } = decodeMessage(StreamSignal, signal)
    return received.push(type?.$case === 'event' ? type.value.event!.token : type?.$case) > 0
  }
  const send = (request: StreamRequest['request']) => {
    call.send(encodeMessage(StreamRequest, { request }))
    return runPendingWork()
  }
  await send({
    $case: 'open',
    value: {
      streamId: 's',
      clientId: 'c',
      storeId: 'db',
      initializationProperties: streamProperties({ initialPosition: 4 })
    }
  })
  await send({ $case: 'requests', value: { segment: 0, requests: 100 } })
  return { call, received, seek: (token: number) => send({ $case: 'seek', value: { segment: 0, token } }) }
}

t.test('a segment waits for one seek, which may lower its position', async t => {
  const fixture = await StreamFixture.open()
  await fixture.streams.delete('s')
  await fixture.append(5)
  const { call, received, seek } = await openWithStore(fixture)
  t.same(received, ['open'])
  await seek(2)
  t.same(await fixture.positions(), [1])
  await seek(0)
  t.same(received, ['open', 2, 3, 4, 'closed'])
  call.cancel()
  const change = { $case: 'split' as const, value: { segments: 2, policy: ['FullConcurrencyPolicy'] } }
  await t.rejects(fixture.streams.change({ streamId: 's', change }), /is a projection/)
})

t.test('a seek cannot reset a stream that is not a projection', async t => {
  const fixture = await StreamFixture.open({ initialPosition: 4 })
  await fixture.append(5)
  const { received, seek } = await openWithStore(fixture)
  await seek(0)
  t.match(received, [/is not a projection/])
  t.same(await fixture.positions(), [3])
})

for (const [token, expected] of [
  [0, /^open,6$/],
  [2, /^open,.*deleted the events from 2 to 5/]
] as const)
  t.test(`only a new projection passes over what retention has deleted: from ${token}`, async t => {
    const fixture = await StreamFixture.open()
    await fixture.streams.delete('s')
    const { store } = fixture.member
    await fixture.append(5)
    await store
      .feature(aggregateFeature)
      .append([event('large', 0, 0, 'x'.repeat(store.options.segmentBytesMax))])
    await fixture.append(1)
    await store.propose(encodeEntry(store.header(RetentionEntry.deleteBefore), encodeSortable(6)))
    const { received, seek } = await openWithStore(fixture)
    await seek(token)
    t.match(received.join(), expected)
  })
