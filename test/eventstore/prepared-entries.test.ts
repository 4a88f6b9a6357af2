import t from 'tap'
import { CACHED_AGGREGATES_MAX } from '../../src/eventstore/core/index/indexed-segments.js'
import { aggregateFeature, scheduleFeature } from '../../src/eventstore/index.js'
import { eventually } from '../plugins/grpc/fixture.js'
import { event } from './store-fixture.js'
import { type GroupHistory, Member, streamOf } from './transfer-fixture.js'
import { pair } from './transfer-pair.js'

const SEGMENT = 'x'.repeat(8 * 1024)

t.test('a scheduled event is published even if a checkpoint completes between prepare and apply', async t => {
  const { history, leader, options } = await pair()
  const follower = await Member.open({ ...options, isLeader: false })
  await leader.store.feature(scheduleFeature).schedule(leader.clock.now() + 1000, event('a', 0))
  await follower.sequencer.follow(history.lastIndex)
  leader.clock.advance(1000)
  await eventually(() => leader.store.lastToken() === 0, 'the leader has published it')
  await applyAfter(follower, history, () => follower.checkpoint())
  t.same(await streamOf(follower.store), await streamOf(leader.store))
  t.equal(follower.store.feature(scheduleFeature).count, 0)
  await leader.close()
  await follower.close()
})

t.test(
  'a transaction is applied even if a checkpoint evicts its index between prepare and apply',
  async t => {
    const { history, leader, options } = await pair()
    const follower = await Member.open({ ...options, isLeader: false })
    for (const id of ['first', 'a', 'last']) {
      await follower.checkpoint()
      await leader.store.feature(aggregateFeature).append([event(id, 0, 1000, SEGMENT)])
      await follower.sequencer.follow(history.lastIndex)
    }
    await leader.store.feature(aggregateFeature).append([event('a', 1), event('unknown', 0)])
    await applyAfter(follower, history, () => follower.checkpoint())
    t.same(await streamOf(follower.store), await streamOf(leader.store))
    await leader.close()
    await follower.close()
  }
)

t.test(
  'a transaction is applied even if its cached sequence number is evicted between prepare and apply',
  async t => {
    const { history, leader, options } = await pair()
    const follower = await Member.open({ ...options, isLeader: false })
    for (const id of ['a', 'second', 'last']) {
      await leader.store.feature(aggregateFeature).append([event(id, 0, 1000, SEGMENT)])
      await follower.sequencer.follow(history.lastIndex)
      await follower.checkpoint()
    }
    const { index } = follower.store.state
    await index.load(['a'])
    await leader.store.feature(aggregateFeature).append([event('a', 1)])
    await applyAfter(follower, history, async () => {
      // Long ids fill the cache quickly.
      const length = 16_000
      await index.load(Array.from({ length: CACHED_AGGREGATES_MAX / 200 }, (_, i) => `${i}`.padEnd(length)))
      index.trim()
    })
    t.same(await streamOf(follower.store), await streamOf(leader.store))
    await leader.close()
    await follower.close()
  }
)

/** Prepares the newest entry, runs the task, and then applies the entry. */
async function applyAfter(
  member: Member,
  history: GroupHistory,
  task: () => Promise<unknown>
): Promise<void> {
  const entry = history.entries.at(-1)!
  await member.machine.prepare(entry.data)
  await task()
  member.machine.apply(entry)
  await member.machine.endBatch()
  member.sequencer.position = { index: entry.index, term: entry.term }
}
