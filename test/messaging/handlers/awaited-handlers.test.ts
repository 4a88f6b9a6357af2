import t from 'tap'
import { ManualClock } from '../../../src/kernel/index.js'
import { HandlerWaitQueue } from '../../../src/messaging/handlers/handler-wait-queue.js'

function awaitedWith() {
  const clock = new ManualClock()
  const retried: string[] = []
  const awaited = new HandlerWaitQueue<string>(clock, (item, isLate) => {
    retried.push(isLate ? `${item} is late` : item)
  })
  return { awaited, clock, retried }
}

t.test('messages for a handler that is expected to connect', async t => {
  t.test('wait until that handler connects, and are then sent in order', async t => {
    const { awaited, retried } = awaitedWith()
    t.notOk(awaited.hold('order', 'x'), 'no handler is expected yet')
    awaited.expect('order')
    t.ok(awaited.hold('order', '1'))
    t.ok(awaited.hold('order', '2'))
    t.notOk(awaited.hold('other', 'x'))
    awaited.handlerRegistered('other')
    t.same(retried, [])
    awaited.handlerRegistered('order')
    t.same(retried, ['1', '2'])
    t.notOk(awaited.hold('order', '3'), 'the handler has connected')
  })

  t.test('wait for at most 5 s each, and only while the handler is expected', async t => {
    const { awaited, clock, retried } = awaitedWith()
    awaited.expect('order')
    awaited.hold('order', '1')
    clock.advance(4999)
    awaited.hold('order', '2')
    t.same(retried, [])
    clock.advance(1)
    t.same(retried, ['1 is late'])
    clock.advance(5000)
    t.same(retried, ['1 is late', '2 is late'])
    t.notOk(awaited.hold('order', '3'), 'after 10 s the handler is no longer expected')
  })

  t.test('wait for any handler while another node has not reported its handlers yet', async t => {
    const { awaited, retried } = awaitedWith()
    awaited.startDiscovery()
    awaited.expect('known')
    awaited.hold('any', '1')
    awaited.hold('known', '2')
    awaited.endDiscovery()
    t.same(retried, ['1'])
    t.equal(awaited.waiting, 1)
  })

  t.test('are limited to 10,000', async t => {
    const { awaited, clock, retried } = awaitedWith()
    awaited.expect('order')
    for (let n = 0; n < 10_000; n++) awaited.hold('order', `${n}`)
    t.notOk(awaited.hold('order', 'one more'))
    t.ok(awaited.remove('17'), 'the caller has disconnected')
    t.ok(awaited.hold('order', 'one more'))
    clock.advance(5000)
    t.equal(retried.length, 10_000)
  })

  t.test('are released at once when the context is removed', async t => {
    const { awaited, retried } = awaitedWith()
    awaited.expect('order')
    awaited.hold('order', '1')
    awaited.close()
    t.same(retried, ['1 is late'])
  })
})

t.test('at most 100,000 names are expected, and expired names make room for new ones', async t => {
  const { awaited, clock } = awaitedWith()
  for (let n = 0; n < 100_000; n++) awaited.expect(`name ${n}`)
  awaited.expect('one more')
  t.same([awaited.canHold('name 0'), awaited.canHold('one more')], [true, false])
  clock.advance(10_001)
  awaited.expect('one more')
  t.same([awaited.canHold('name 0'), awaited.canHold('one more')], [false, true])
})
