import t from 'tap'
import { typesOf, unionOf } from '../../../src/eventstore/features/streams/type-filter.js'
import { streamProperties } from '../../support/stream-client.js'
import { StreamFixture } from './stream-fixture.js'

t.test('only a plain list of types is recognized', async t => {
  t.same(
    typesOf(String.raw`payloadType in ["A", "say \"hi\"","App\Event"]`),
    new Set(['A', 'say "hi"', String.raw`App\Event`])
  )
  for (const filter of [
    '',
    'payloadType in []',
    'payloadType in ["A"] | token > 1',
    'payloadType in ["A", 1]',
    String.raw`payloadType in ["A\"]`
  ])
    t.equal(typesOf(filter), undefined, filter)
  t.equal(unionOf('payloadType in ["B","C"]', 'payloadType in ["A", "B"]'), 'payloadType in ["A", "B", "C"]')
  t.equal(unionOf('payloadType in ["A"]', 'token > 1'), undefined)
})

t.test('a list of types needs no search plugin, unlike any other filter', async t => {
  const fixture = await StreamFixture.open({ filter: 'payloadType in ["Other"]' })
  await fixture.append(3)
  t.same((await fixture.connect()).tokens, [])
  await t.rejects(StreamFixture.open({ filter: 'token > 1' }), /require the "search" plugin/)
})

t.test('a client that would acknowledge an added type without handling it gets no segment', async t => {
  const initializationProperties = streamProperties({ filter: 'payloadType in ["A"]' })
  const fixture = await StreamFixture.open(initializationProperties)
  const old = await fixture.connect({ open: { initializationProperties } })
  const added = streamProperties({ filter: 'payloadType in ["A", "B"]' })
  const next = await fixture.connect({
    open: { initializationProperties: added, addsTypes: true, keepsOrder: true }
  })
  old.releaseClosed()
  next.call.halfClose()
  await fixture.pass(1000)
  t.equal(old.segments.size, 0)
})

t.test('a client that is refused does not change the stream', async t => {
  const fixture = await StreamFixture.open()
  const initializationProperties = streamProperties({ filter: 'payloadType in ["A"]' })
  const { call } = await fixture.connect({
    open: { initializationProperties, addsTypes: true, keepsOrder: true }
  })
  t.match(`${call.error}`, /Use another name/)
  t.notOk(fixture.streams.records.get('s')!.definition.keepsOrder)
})

t.test('adding types is refused until all nodes are upgraded', async t => {
  const fixture = await StreamFixture.open({ filter: 'payloadType in ["A", "B"]' }, {}, 7)
  const { streams } = fixture
  await t.resolves(streams.addTypes('s', 'payloadType in ["A"]'))
  const refused = t.rejects(streams.addTypes('s', 'payloadType in ["C"]'), /Adding a handler/)
  for (let poll = 0; poll < 101; poll++) await fixture.pass(50)
  await refused
})
