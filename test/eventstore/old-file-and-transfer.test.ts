import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { segmentFileName, writeFileAndSync } from '../../src/storage/index.js'
import type { FaultyFileSystem } from '../../src/storage/testing.js'
import { event } from './store-fixture.js'
import { GroupHistory, streamOf, transferState } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'
import {
  fill,
  openMember,
  SECRET,
  transform,
  untilFinished,
  withoutSecrets
} from './transformations/transformation-fixture.js'

t.test('a state transfer does not revalidate a file from before an erasure', async t => {
  const history = new GroupHistory()
  const leader = await openMember(disk(history))
  const follower = await openMember({ ...disk(history), isLeader: false })
  const fs = follower.options.fs as FaultyFileSystem
  const path = `${follower.store.options.directory}/${segmentFileName(0, '.events')}`
  await fill(leader.store, 150)
  await follower.sequencer.follow(history.lastIndex)
  await follower.checkpoint()
  const old = fs.contentOf(path)
  await transform(leader.store, withoutSecrets(150))
  await follower.sequencer.follow(history.lastIndex)
  await untilFinished(follower.store)
  await fs.remove(path)
  await writeFileAndSync(fs, path, [old])
  await leader.store.feature(aggregateFeature).append([event('later', 0)])
  await leader.checkpoint()
  await transferState(leader, follower)
  await follower.store.state.segments.integrity.check(0)
  const served = await streamOf(follower.store).catch(() => [])
  t.equal(served.filter(text => text.includes(SECRET)).length, 0)
})
