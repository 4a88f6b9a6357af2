import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { DiskGuard } from '../../src/eventstore/replica/disk-guard.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import type { FileSystem } from '../../src/storage/index.js'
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

t.test('does not poll an unresponsive disk again until it has responded', async t => {
  const clock = new ManualClock()
  const responders: ((freeBytes: number) => void)[] = []
  const fs = {
    freeBytes: () => new Promise<number>(resolve => responders.push(resolve))
  } as unknown as FileSystem
  const guard = new DiskGuard({ fs, clock, log: silentLogger, directories: ['/events'], freeBytesMin: 100 })
  const starting = guard.start()
  responders[0]!(1000)
  await starting
  for (let second = 0; second < 10; second++) clock.advance(1000)
  t.equal(responders.length, 2)
  responders[1]!(50)
  await eventually(() => guard.refusal !== undefined, 'the response takes effect')
  t.match(guard.refusal, /50 bytes free/)
  clock.advance(1000)
  t.equal(responders.length, 3)
  guard.stop()
})
