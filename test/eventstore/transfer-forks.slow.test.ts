import t from 'tap'
import { aggregateFeature, scheduleFeature } from '../../src/eventstore/index.js'
import { ForkedStateError, IncomparableStateError, StorageCorruptionError } from '../../src/storage/index.js'
import { deleteStep } from '../support/store-calls.js'
import { filesDigest } from './files-digest.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member, runWorkload, transferState } from './transfer-fixture.js'
import { disk, pair } from './transfer-pair.js'

/** Transfers the state, with a retry: the first attempt may fail because the receiver reuses its own bytes, which do not match. */
async function transfer(from: Member, to: Member): Promise<void> {
  await from.checkpoint()
  await transferState(from, to).catch((error: unknown) => {
    if (!(error instanceof StorageCorruptionError)) throw error
    return transferState(from, to)
  })
}

async function append(member: Member, aggregate: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++)
    await member.store.feature(aggregateFeature).append([event(aggregate, i, 1000, 'x'.repeat(200))])
}

for (const [later, segmentBytesMax] of [
  [3, 8192],
  [10, 8192],
  [80, 8192],
  [80, 3000]
] as const) {
  t.test(
    `a forked state with ${later} events does not replace 10 local events (segment size ${segmentBytesMax})`,
    async t => {
      const leader = await Member.open(disk(new GroupHistory()))
      const witness = await Member.open(disk(new GroupHistory(), { event: { segmentBytesMax } }))
      for (const member of [leader, witness]) await append(member, 'common', 40)
      await append(witness, 'paid', 10)
      // Indexes, terms and tokens are the same in both histories.
      leader.clock.advance(1)
      await append(leader, 'late', later)
      const before = await filesDigest(witness.eventStore, 'default', 50)
      await t.rejects(transfer(leader, witness), ForkedStateError)
      t.equal(await filesDigest(witness.eventStore, 'default', 50), before)
      t.equal(await witness.store.feature(aggregateFeature).highestSequence('paid'), 9)
      await leader.close()
      await witness.close()
    }
  )
}

for (const isDeleted of [false, true])
  t.test(
    `if the logs cannot be compared, a state ${isDeleted ? 'without' : 'with'} the last local event is ${isDeleted ? 'refused' : 'installed'}`,
    async t => {
      const { history, leader, options } = await pair()
      await append(leader, 'common', 5)
      const follower = await Member.open(options)
      await follower.sequencer.follow(history.lastIndex)
      await append(leader, 'later', 120)
      const { segments } = leader.store.state
      leader.machine.useFeatureVersion!(leader.machine.featureVersionMax!)
      if (isDeleted) await deleteStep(leader.store, segments.activeSegment)
      await leader.checkpoint()
      const transferred = transferState(leader, follower, { needsProof: true })
      await (isDeleted ? t.rejects(transferred, IncomparableStateError) : transferred)
      t.equal(follower.store.lastToken(), isDeleted ? 4 : 124)
      for (const member of [leader, follower]) await member.close()
    }
  )

t.test('a state without events does not replace local events', async t => {
  const leader = await Member.open(disk(new GroupHistory()))
  const witness = await Member.open(disk(new GroupHistory()))
  await append(witness, 'paid', 1)
  for (let i = 0; i < 2; i++)
    await leader.store.feature(scheduleFeature).schedule(leader.clock.now() + 1e9, event('', 0))
  await t.rejects(transfer(leader, witness), ForkedStateError)
  t.equal(witness.store.lastToken(), 0)
  await leader.close()
  await witness.close()
})

t.test(
  'members with different segment sizes and key spaces have the same state digest after each entry',
  async t => {
    const { history, leader, options } = await pair()
    await runWorkload(leader, 20)
    const followers = [
      await Member.open(options),
      await Member.open(disk(history, { event: { segmentBytesMax: 3000 } }))
    ]
    await followers[0]!.sequencer.follow(history.lastIndex)
    await transfer(leader, followers[1]!)
    t.not(followers[1]!.store.state.keySpace, followers[0]!.store.state.keySpace)
    const from = history.lastIndex
    await runWorkload(leader, 100, 2)
    const digests: number[][] = [[], []]
    for (let index = from + 1; index <= history.lastIndex; index++)
      for (const [i, { sequencer, machine }] of followers.entries()) {
        await sequencer.follow(index)
        digests[i]!.push(machine.stateDigest!())
      }
    t.strictSame(digests[1], digests[0])
    t.ok(new Set(digests[0]).size > 110, 'entries that only change keys still change the digest')
    for (const member of [leader, ...followers]) await member.close()
  }
)
