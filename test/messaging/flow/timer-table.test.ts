import t from 'tap'
import { MessageTimers } from '../../../src/messaging/flow/message-timers.js'

t.test('a timer tracks the count, the total and the recent maximum', async t => {
  const table = new MessageTimers()
  table.record('default', 'order', 'caller', 'handler', 5)
  table.record('default', 'order', 'caller', 'handler', 3)
  table.record('other', 'order', 'caller', 'handler', 1)
  t.match(
    [...table.values()],
    [
      { context: 'default', count: 2, totalMs: 8, durations: { maxMs: 5 } },
      { context: 'other', count: 1 }
    ]
  )
  for (let third = 0; third < 3; third++) table.advance()
  t.match(
    [...table.values()],
    [{ count: 2, totalMs: 8, durations: { maxMs: 0 } }, {}],
    'the recent maximum has expired'
  )
  table.removeContext('default')
  t.equal([...table.values()].length, 1)
})

t.test('a full timer table evicts its oldest timer', async t => {
  const table = new MessageTimers(3)
  for (const source of ['a', 'b', 'c', 'd']) table.record('default', 'order', source, 'handler', 1)
  t.same(
    [...table.values()].map(({ source }) => source),
    ['b', 'c', 'd']
  )
  t.equal(table.evicted, 1)
})

t.test('a context cannot evict the timers of a smaller one', async t => {
  const table = new MessageTimers(4)
  table.record('quiet', 'order', 'caller', 'handler', 1)
  for (let name = 0; name < 10; name++) table.record('noisy', `order ${name}`, 'caller', 'handler', 1)
  t.same(
    [...table.values()].map(({ context }) => context),
    ['quiet', 'noisy', 'noisy', 'noisy']
  )
})

t.test('removing a client removes its timers', async t => {
  const table = new MessageTimers()
  table.record('default', 'order', 'a', 'h', 1)
  table.record('default', 'order', 'b', 'h', 1)
  table.record('default', 'order', 'b', 'a', 1)
  table.record('other', 'order', 'a', 'h', 1)
  table.removeClient('default', 'a')
  t.match([...table.values()], [{ source: 'b', target: 'h' }, { context: 'other' }])
})
