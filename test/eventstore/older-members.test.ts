import t from 'tap'
import { APPEND_AT_FEATURE_VERSION } from '../../src/eventstore/features/aggregates/aggregate-state.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { event } from './store-fixture.js'
import { runPendingWork } from './streams/stream-fixture.js'
import { GroupHistory, Member } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

t.test('a new kind of entry is rejected with an explanation until all members support it', async t => {
  const member = await Member.open(disk(new GroupHistory()))
  const use = () => member.store.feature(aggregateFeature).appendAt(0, [event('a', 0)])
  member.machine.useFeatureVersion!(APPEND_AT_FEATURE_VERSION - 1)
  let isSettled = false
  const refused = t.rejects(
    use().finally(() => (isSettled = true)),
    { code: 'AXONIQ-2311', message: /^Import cannot be used .* runs an older version .* Nothing was changed/ }
  )
  while (!isSettled) {
    member.clock.advance(1000)
    await runPendingWork()
  }
  await refused

  member.machine.useFeatureVersion!(APPEND_AT_FEATURE_VERSION)
  await t.resolves(use())
})
