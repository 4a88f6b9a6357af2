import t from 'tap'
import type { TransactionScan } from '../../src/eventstore/core/append/transaction-scan.js'
import type { AggregateIndex } from '../../src/eventstore/core/index/aggregate-index.js'
import { SequenceReserver } from '../../src/eventstore/features/aggregates/sequence-reserver.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { dcbDisk } from './dcb/dcb-fixture.js'
import { event } from './store-fixture.js'
import { Member } from './transfer-fixture.js'

t.test('a lagging node applies all committed entries before rejecting a sequence number', async t => {
  const highest = new Map([['order', 7]])
  let barriers = 0
  const caughtUp = async () => {
    barriers++
    highest.set('order', 8)
  }
  const check = new SequenceReserver({ caughtUp }, () => indexOf(highest))
  const reserved = await check.reserve(scanOf('order', 9))
  t.equal(barriers, 1)
  check.release(reserved, false)

  await t.rejects(Promise.resolve(check.reserve(scanOf('order', 12))), { code: 'AXONIQ-2000' })
  t.equal(barriers, 2, 'a conflict is reported only after all committed entries are applied')
})

t.test('consecutive sequence numbers are reserved without waiting', t => {
  const caughtUp = () => t.fail('asked') as never
  const check = new SequenceReserver({ caughtUp }, () => indexOf(new Map([['order', 0]])))
  for (const first of [1, 2, 3]) t.notOk(check.reserve(scanOf('order', first)) instanceof Promise)
  t.end()
})

t.test('an append that may never commit causes no conflict, so the log decides', async t => {
  const highest = new Map([['order', 0]])
  const check = new SequenceReserver({ caughtUp: () => undefined }, () => indexOf(highest))
  const pending = await check.reserve(scanOf('order', 1))
  t.same(await check.reserve(scanOf('order', 1)), [], 'a competitor is proposed without a reservation')
  for (const wrong of [0, 3])
    await t.rejects(Promise.resolve(check.reserve(scanOf('order', wrong))), /expected 1/)
  highest.set('order', 1)
  check.release(pending, false)
  await t.rejects(Promise.resolve(check.reserve(scanOf('order', 1))), /expected 2/)
})

t.test('if the node cannot catch up, the client receives that error instead of a conflict', async t => {
  const caughtUp = () => Promise.reject(new Error('no leader'))
  const check = new SequenceReserver({ caughtUp }, () => indexOf(new Map([['order', 7]])))
  await t.rejects(Promise.resolve(check.reserve(scanOf('order', 9))), { message: 'no leader' })
})

t.test('a sequence number that another load has evicted is loaded again', async t => {
  const highest = new Map<string, number>()
  let loads = 0
  const load = async () => {
    if (++loads === 2) highest.set('order', 7)
  }
  const index = { highestSequence: (id: string) => highest.get(id), load } as unknown as AggregateIndex
  const check = new SequenceReserver({ caughtUp: () => undefined }, () => index)
  await t.rejects(Promise.resolve(check.reserve(scanOf('order', 0))), /expected 8/)
})

function indexOf(highest: ReadonlyMap<string, number>): AggregateIndex {
  const index = { highestSequence: (id: string) => highest.get(id), load: () => Promise.resolve() }
  return index as unknown as AggregateIndex
}

function scanOf(id: string, sequence: number): TransactionScan {
  return {
    ranges: new Map([[id, { first: sequence, last: sequence }]]),
    idCharacters: id.length
  } as unknown as TransactionScan
}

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
