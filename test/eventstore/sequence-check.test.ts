import t from 'tap'
import type { TransactionScan } from '../../src/eventstore/core/append/transaction-scan.js'
import type { AggregateIndex } from '../../src/eventstore/core/index/aggregate-index.js'
import { SequenceReserver } from '../../src/eventstore/features/aggregates/sequence-reserver.js'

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
