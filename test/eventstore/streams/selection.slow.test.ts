import { crc32 } from 'node:zlib'
import t, { type Test } from 'tap'
import { PooledEventSelector } from '../../../plugins/add-ons/search/pooled-event-selector.js'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { AdmissionControl, systemClock } from '../../../src/kernel/index.js'
import { Event } from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { streamProperties } from '../../support/stream-client.js'
import { until } from '../../support/until.js'
import { event } from '../store-fixture.js'
import { range, StreamFixture } from './stream-fixture.js'

const SEGMENTS = 97
const BY_PROPERTY = 'PropertySequencingPolicy'

async function open(t: Test, stepTimeoutMs: number, events: Buffer[]) {
  const selector = new PooledEventSelector(
    { evaluatorsMax: 4, rssBytesMax: 2 ** 27, stepTimeoutMs },
    systemClock
  )
  t.teardown(() => selector.stop())
  const fixture = await StreamFixture.open({}, { selector })
  await fixture.member.store.feature(aggregateFeature).append(events)
  let count = 0
  const read = async (filter: string, policyName = 'SequentialPolicy', ...parameter: string[]) => {
    const id = `stream ${count++}`
    await fixture.streams.create(
      id,
      streamProperties({ segments: SEGMENTS, filter, sequencingPolicy: { policyName, parameter } })
    )
    const client = await fixture.connect({ id })
    await until('all events are delivered', () => {
      client.acknowledgeAll()
      return [...fixture.streams.statuses()]
        .find(status => status.id === id)!
        .segments.every(({ lag }) => lag === 0)
    })
    return client
  }
  return { read, selector }
}

function eventOf(aggregate: string, type: string, payload: string, tenant?: string): Buffer {
  return encodeMessage(Event, {
    ...decodeMessage(Event, event(aggregate, 0)),
    payload: { type, revision: '', data: Buffer.from(payload) },
    metaData: tenant === undefined ? {} : { tenant: { data: { $case: 'textValue', value: tenant } } }
  })
}

t.test('policies and filters determine the segment of each event, for any payload', async t => {
  const { read, selector } = await open(t, 60_000, [
    eventOf('a', 'Json', '{"id":"k","amount":5}', 'north'),
    eventOf('b', 'Xml', '<order><id>k</id></order>', 'north'),
    eventOf('c', 'Json', '{no JSON', 'south'),
    eventOf('', 'Json', '{"amount":"much"}'),
    eventOf('d', 'Other', '{"id":"k","amount":7}')
  ])
  const json = [BY_PROPERTY, 'JSON', 'Json', '$.id']
  const xml = ['XML', 'Xml', '/order/id']
  for (const [keys, ...policy] of [
    ['a,b,c,/0,d', 'SequentialPerAggregatePolicy'],
    ['a/0,b/0,c/0,/0,d/0', 'FullConcurrencyPolicy'],
    [',,,,', 'SequentialPolicy'],
    ['north,north,south,,', 'MetaDataSequencingPolicy', 'tenant'],
    ['north\n,north\n,south\n,\n,\n', 'MetadataSequencingPolicy', 'tenant', 'absent'],
    [
      '\n\nnorth\n,\n\nnorth\n,\n\nsouth\n,\n\n\n,\n\n\n',
      'MetadataSequencingPolicy',
      'a',
      'b',
      'a',
      'tenant',
      'c'
    ],
    ['k,k,c,/0,d', ...json, BY_PROPERTY, ...xml, 'SequentialPerAggregatePolicy'],
    ['k,k,,,', ...json, 'SequentialPolicy', ...xml, 'SequentialPolicy'],
    ['k,north,south,,', ...json, 'MetaDataSequencingPolicy', 'tenant']
  ]) {
    const { events } = await read('', ...policy)
    t.same(
      events.map(({ segment }) => segment),
      keys!.split(',').map(key => crc32(key) % SEGMENTS),
      policy.join(' ')
    )
  }
  t.same((await read('payloadType = "Json" | metaData.tenant = "south"')).tokens, [2])
  t.same((await read('jsonpath(payloadData, "$.amount") * 2 > 9')).tokens, [0, 4])
  for (const filter of ['payloadType =', 'count()', 'last 2 days', 'unknown = 1'])
    await t.rejects(read(filter), { code: 'AXONIQ-2511', message: /At character/ })
  await t.rejects(read('', BY_PROPERTY, 'XML', 'Xml', '//['), { code: 'AXONIQ-2511', message: /XML path/ })

  const { memory } = new AdmissionControl({ memoryBytesMax: 2 ** 20 })
  const call = memory.reserve({ context: 'a', caller: 'ann', client: 'one' })
  const checks = await Promise.allSettled(
    range(0, 1001).map(() =>
      selector.check({ selection: { filter: '', paths: [] }, context: 'a', caller: '', memory: call })
    )
  )
  t.equal(
    checks.findIndex(({ status }) => status === 'rejected'),
    31,
    "the queue of checks is bounded by the client's memory"
  )
})

t.test('an event whose path evaluation times out goes to all segments, and the stream continues', async t => {
  const hostile = `<a>${'<b/>'.repeat(200)}</a>`
  const { read } = await open(t, 1500, [eventOf('a', 'Xml', hostile), eventOf('b', 'Xml', '<a/>')])
  const slow = read('', BY_PROPERTY, 'XML', 'Xml', 'count(//*[//*[//*[//*[//*[//*]]]]])')
  const other = read('token = 1')
  t.same((await Promise.race([slow, other])).tokens, [1], 'other streams do not wait for it')
  t.same((await slow).tokens, [...Array(SEGMENTS).fill(0), 1])
})
