import t from 'tap'
import { scheduleFeature } from '../../src/eventstore/index.js'
import { scanEvent } from '../../src/wire/index.js'
import { eventually } from '../plugins/grpc/fixture.js'
import { event, StoreFixture } from './store-fixture.js'
import { GroupHistory, Member } from './transfer-fixture.js'
import { disk, pair } from './transfer-pair.js'

t.test('a due event is published by the current leader, even if another node scheduled it', async t => {
  const { history, leader, options } = await pair()
  const follower = await Member.open({ ...options, isLeader: false })
  follower.clock.advance(0)
  await follower.sequencer.follow(history.lastIndex)
  for (const [number, dueMs] of [1000, 5000, 9000].entries())
    await leader.store.feature(scheduleFeature).schedule(leader.clock.now() + dueMs, event('a', number))
  await leader.close()
  await follower.sequencer.follow(history.lastIndex)
  const { lastIndex } = history
  follower.clock.advance(2000)
  await new Promise(resolve => setImmediate(resolve))
  t.equal(history.lastIndex, lastIndex, 'a follower publishes nothing')
  follower.machine.leaderChanged!(true)
  follower.clock.advance(0)
  await eventually(() => follower.store.lastToken() === 0, 'the overdue event is published immediately')
  follower.clock.advance(3000)
  await eventually(() => follower.store.lastToken() === 1, 'the next event is published when it is due')
  follower.machine.leaderChanged!(false)
  follower.clock.advance(10_000)
  await new Promise(resolve => setImmediate(resolve))
  t.equal(follower.store.lastToken(), 1, 'the node publishes nothing after losing leadership')
  await follower.close()
})

t.test(
  'events that are due at the same time are published once each, in order, with shared fsyncs',
  async t => {
    const node = await StoreFixture.open(disk(new GroupHistory()))
    const count = 1000
    const startMs = node.clock.now()
    await Promise.all(
      Array.from({ length: count }, (_, i) =>
        node.store.feature(scheduleFeature).schedule(startMs + 1000 + i, event(`a-${i}`, 0))
      )
    )
    const before = node.journal.stats.syncs
    node.clock.advance(2000)
    await eventually(() => node.store.feature(scheduleFeature).count === 0, 'all are published')
    const aggregates = (await node.readStream()).map(bytes => scanEvent(bytes).aggregateIdentifier)
    t.same(
      aggregates,
      Array.from({ length: count }, (_, i) => `a-${i}`)
    )
    const syncs = node.journal.stats.syncs - before
    t.ok(syncs < count / 4, `${syncs} fsyncs for ${count} events`)
    await node.eventStore.close()
  }
)

t.test('an overdue event is published within five seconds after a long outage has ended', async t => {
  const node = await StoreFixture.open(disk(new GroupHistory()))
  const schedules = node.store.feature(scheduleFeature)
  await schedules.schedule(node.clock.now() + 1000, event('a', 0))
  const outage = t.capture(schedules, 'fire', () => Promise.reject(new Error('the active backup is down')))
  for (let attempts = 0; attempts < 12; attempts++) {
    node.clock.advance(5000)
    await eventually(() => outage.calls.length > attempts, 'the publication is attempted again')
  }
  outage.restore()
  node.clock.advance(5000)
  await eventually(() => node.store.lastToken() === 0, 'the event is published')
  await node.eventStore.close()
})

t.test('an overdue event is published within ten seconds after a slow clock is corrected', async t => {
  const node = await StoreFixture.open(disk(new GroupHistory()))
  const { clock, store } = node
  const hourMs = 3_600_000
  await store.feature(scheduleFeature).schedule(clock.now() + hourMs, event('a', 0))
  clock.advance(0)
  await new Promise(resolve => setImmediate(resolve))
  const slowNow = clock.now.bind(clock)
  clock.now = () => slowNow() + hourMs
  clock.advance(10_000)
  await t.resolves(eventually(() => store.lastToken() === 0, 'the event is published'))
  await node.eventStore.close()
})
