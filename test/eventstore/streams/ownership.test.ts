import t from 'tap'
import { parkEvent } from '../../../src/eventstore/features/streams/parked-events.js'
import { checkOwner, type StreamCaller } from '../../../src/eventstore/features/streams/stream-ownership.js'
import { streamProperties } from '../../support/stream-client.js'
import { runPendingWork, StreamFixture } from './stream-fixture.js'

const ASSIGN = { streamId: 's', change: { $case: 'owner', value: 'application/shop' } } as const

t.test(
  'a stream of release 0.5 stays open to those who could open it, unless it would hide events',
  async t => {
    const mayOpen = (owner: string | undefined, kind: StreamCaller['kind'], filter: string) => {
      const definition = { name: 's', policy: '', parameters: [], filter: 'stored', ...(owner && { owner }) }
      try {
        checkOwner({ context: 'c', id: 's', definition }, { caller: 'application/shop', kind }, filter)
        return true
      } catch {
        return false
      }
    }
    t.ok(mayOpen(undefined, 'reader', 'other'))
    t.ok(mayOpen('application/shop', 'reader', 'other'))
    t.ok(mayOpen('application/renamed', 'manager', 'stored'))
    t.ok(mayOpen('application/importer', 'plugin', 'stored'))
    t.notOk(mayOpen('application/squatter', 'manager', 'other'))
    t.notOk(mayOpen('application/billing', 'reader', 'stored'))
  }
)

t.test('without access control, anyone may open a stream that has an owner', async t => {
  const fixture = await StreamFixture.open()
  await fixture.streams.create('owned', streamProperties(), { caller: 'application/shop', kind: 'reader' })
  t.same([...(await fixture.connect({ id: 'owned' })).segments], [0])
})

t.test('a stream keeps its position when it is assigned, which all members must support', async t => {
  const fixture = await StreamFixture.open({}, {}, 7)
  await fixture.append(3)
  const client = await fixture.connect()
  client.acknowledgeAll()
  const refused = t.rejects(fixture.streams.change(ASSIGN), /older version/)
  for (let i = 0; i < 200; i++) {
    fixture.member.clock.advance(100)
    await runPendingWork(2)
  }
  await refused
  fixture.member.machine.useFeatureVersion!(8)
  await fixture.streams.change(ASSIGN)
  t.same([await fixture.positions(), client.call.outcome], [[2], 'AXONIQ-1001'])
})

t.test('one owner cannot use up the parked events of a context', async t => {
  const fixture = await StreamFixture.open()
  await fixture.append(1)
  ;(await fixture.connect()).fail(0, 0)
  await runPendingWork()
  const stuck = fixture.streams.records.get('s')!
  const of = (owner: string) => ({ ...stuck, definition: { ...stuck.definition, owner } })
  const records = [{ ...of('greedy'), parked: Array(7500) }]
  const park = (owner: string, hasShares: boolean) =>
    parkEvent(of(owner), { segment: 0, token: 0, parkedMax: 1 }, { nowMs: 0, records, hasShares })
  t.match(park('greedy', true), { message: /greedy has used up its share/ })
  for (const result of [park('modest', true), park('greedy', false)])
    t.match(result, { parked: [{ token: 0 }] })
})
