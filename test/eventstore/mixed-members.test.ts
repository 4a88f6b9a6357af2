import t from 'tap'
import { decodeEntryHeader } from '../../src/eventstore/core/entry.js'
import {
  AggregateEntry,
  APPEND_AT_FEATURE_VERSION
} from '../../src/eventstore/features/aggregates/aggregate-state.js'
import { SnapshotEntry } from '../../src/eventstore/features/snapshots/snapshot-state.js'
import { aggregateFeature, snapshotFeature } from '../../src/eventstore/index.js'
import { event } from './store-fixture.js'
import { runPendingWork } from './streams/stream-fixture.js'
import { GroupHistory, Member, type MemberOptions } from './transfer-fixture.js'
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

const NEWEST = Number.MAX_SAFE_INTEGER

const member = (history: GroupHistory, checkSnapshotSequence: boolean, more: Partial<MemberOptions> = {}) =>
  Member.open(disk(history, { event: { checkSnapshotSequence }, ...more }))

t.test('members with different settings reach the same decision about a snapshot', async t => {
  for (const isChecked of [true, false]) {
    const history = new GroupHistory()
    const leader = await member(history, isChecked)
    const follower = await member(history, !isChecked, { isLeader: false })
    for (const { machine } of [leader, follower]) machine.useFeatureVersion!(2)
    await leader.store.feature(aggregateFeature).append([event('a', 0)])
    const ahead = leader.store.feature(snapshotFeature).append(event('a', 5))
    if (isChecked) await t.rejects(ahead, { code: 'AXONIQ-2000' })
    else await ahead
    await follower.sequencer.follow(history.lastIndex)
    for (const { store } of [leader, follower])
      t.equal((await store.feature(snapshotFeature).list('a', 0, NEWEST, 0)).length, isChecked ? 0 : 1)
    for (const each of [leader, follower]) await each.close()
  }
})

t.test('each member uses its own setting until all of them support unchecked entries', async t => {
  const history = new GroupHistory()
  const leader = await member(history, false)
  await leader.store.feature(aggregateFeature).append([event('a', 0)])
  await leader.store.feature(snapshotFeature).append(event('a', 5))
  t.equal((await leader.store.feature(snapshotFeature).list('a', 0, NEWEST, 0)).length, 1)
  const kinds = history.entries.map(({ data }) => decodeEntryHeader(data).kind)
  t.strictSame(kinds, [AggregateEntry.append, SnapshotEntry.checked], 'an older version can apply them')
  await leader.close()
})
