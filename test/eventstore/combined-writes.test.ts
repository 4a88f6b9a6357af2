import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'
import { event } from './store-fixture.js'
import { Member } from './transfer-fixture.js'
import { disk, pair } from './transfer-pair.js'

t.test('a follower combines small writes up to a size and an age, and a leader writes at once', async t => {
  const { history, leader } = await pair()
  const follower = await Member.open(disk(history, { isLeader: false }))
  const append = async (id: string, bytes: number) => {
    await leader.store.feature(aggregateFeature).append([event(id, 0, 1000, 'x'.repeat(bytes))])
    await follower.sequencer.follow(history.lastIndex)
  }
  const hasWritten = async ({ store }: Member) => {
    await setImmediate()
    return store.state.segments.unwrittenBytes === 0
  }

  await append('a', 10)
  t.ok(await hasWritten(leader))
  t.notOk(await hasWritten(follower))
  follower.clock.advance(19)
  await append('b', 10)
  follower.clock.advance(1)
  t.ok(await hasWritten(follower), 'a later event does not postpone the write')

  await append('c', 32 * 1024)
  t.ok(await hasWritten(follower))
  await leader.close()
  await follower.close()
})

for (const isLeader of [true, false])
  t.test(
    `a ${isLeader ? 'leader' : 'follower'} writes the events that arrive during a slow write`,
    async t => {
      const { history, leader } = await pair()
      const fs = new FaultyFileSystem({ seed: 1 })
      const member = await Member.open(disk(history, { fs, isLeader }))
      const open = fs.open.bind(fs)
      let resumeDisk = () => {}
      const resumed = new Promise<void>(resolve => {
        resumeDisk = resolve
      })
      fs.open = (path, mode) => resumed.then(() => open(path, mode))
      for (const id of ['a', 'b']) {
        await leader.store.feature(aggregateFeature).append([event(id, 0)])
        await member.sequencer.follow(history.lastIndex)
        member.clock.advance(20)
      }

      resumeDisk()
      await setImmediate()
      member.clock.advance(20)
      await setImmediate()
      t.equal(member.store.state.segments.unwrittenBytes, 0, 'without another append or a checkpoint')
      await leader.close()
      await member.close()
    }
  )
