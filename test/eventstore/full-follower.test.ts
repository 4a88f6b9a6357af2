import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'
import { eventually } from '../plugins/grpc/fixture.js'
import { event } from './store-fixture.js'
import { Member } from './transfer-fixture.js'
import { assertSameContent, disk, pair } from './transfer-pair.js'

const KIB = 1024

t.test('a follower with a full disk keeps a bounded amount of the log in memory', async t => {
  const { history, leader } = await pair()
  const fs = new FaultyFileSystem({ seed: 2, spaceBytes: 20 * KIB })
  const bound = { unwrittenBytesMax: 10 * KIB }
  const follower = await Member.open(disk(history, { fs, isLeader: false, event: bound }))
  for (let i = 0; i < 100; i++)
    await leader.store.feature(aggregateFeature).append([event('a', i, 1000, 'x'.repeat(KIB))])
  const following = follower.sequencer.follow(history.lastIndex)
  const unwritten = () => follower.store.state.segments.stats.unwrittenBytes
  await eventually(
    () => unwritten() > 2 * bound.unwrittenBytesMax,
    'the follower applies entries up to the limit'
  )
  for (let i = 0; i < 10; i++) {
    follower.clock.advance(1000)
    await new Promise(resolve => setImmediate(resolve))
  }
  t.ok(unwritten() < 23 * KIB, 'at most one entry beyond twice the limit')
  t.ok(follower.sequencer.position.index < history.lastIndex)

  fs.spaceBytes = 1024 * KIB
  const pump = setInterval(() => follower.clock.advance(1000), 5)
  await following
  clearInterval(pump)
  await assertSameContent(t, leader, follower, 'after space was freed')
  await leader.close()
  await follower.close()
})
