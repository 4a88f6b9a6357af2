import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { dcbDisk } from './dcb/dcb-fixture.js'
import { event } from './store-fixture.js'
import { Member } from './transfer-fixture.js'

const CONFLICT = { code: 'AXONIQ-2000' }
const NO_AGGREGATE = Buffer.from([0x0a, 1, 0x78])

async function open(dcb: boolean) {
  const { store, machine } = await Member.open({ ...dcbDisk(), dcb })
  machine.useFeatureVersion!(machine.featureVersionMax!)
  return store
}

for (const dcb of [false, true])
  t.test(`of several appends at one token, exactly one is stored (${dcb ? 'DCB' : 'classic'})`, async t => {
    const store = await open(dcb)
    const aggregates = store.feature(aggregateFeature)
    await aggregates.append([event('a', 0)])
    const outcomes = await Promise.allSettled(
      [1, 2, 3].map(() => aggregates.appendAt(1, [NO_AGGREGATE, NO_AGGREGATE]))
    )
    t.same(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'rejected', 'rejected'])
    for (const token of [-1, 2, 4, 2 ** 53 - 1])
      await t.rejects(aggregates.appendAt(token, [NO_AGGREGATE]), CONFLICT)
    t.equal(store.lastToken(), 2)
  })

t.test('a classic context checks the sequence numbers too', async t => {
  const store = await open(false)
  const aggregates = store.feature(aggregateFeature)
  await aggregates.appendAt(0, [event('a', 0), event('b', 0)])
  await t.rejects(aggregates.appendAt(2, [event('a', 2)]), CONFLICT)
  await t.rejects(aggregates.appendAt(2, [event('a', 1), event('a', 1)]), CONFLICT)
  await t.resolves(aggregates.append([event('a', 1)]))
})

t.test(
  'a DCB context keeps consecutive sequence numbers until the first one that equals only its token',
  async t => {
    const store = await open(true)
    const aggregates = store.feature(aggregateFeature)
    await aggregates.appendAt(0, [event('a', 0), event('b', 0), event('b', 1)])
    await t.rejects(aggregates.appendAt(3, [event('a', 2)]), CONFLICT)
    await aggregates.appendAt(3, [event('a', 3), event('c', 4)])
    await t.rejects(aggregates.appendAt(5, [event('b', 2)]), {
      ...CONFLICT,
      message: /number 2 for aggregate b, expected 5/
    })
    t.same(await Promise.all(['a', 'b', 'c'].map(id => aggregates.highestSequence(id))), [3, 1, 4])
  }
)
