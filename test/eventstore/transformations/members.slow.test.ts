import t from 'tap'
import { failingTransformations } from '../../../src/cluster/cluster.js'
import { KeyKind } from '../../../src/eventstore/core/state/keys.js'
import { purgeRange } from '../../../src/eventstore/core/state/purge.js'
import { aggregateFeature, dcbFeature, transformationFeature } from '../../../src/eventstore/index.js'
import { NO_REPAIR_SOURCES } from '../../../src/eventstore/replica/integrity/repairable-files.js'
import type { RecordSource } from '../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import { gate } from '../../client/support/helpers.js'
import { sendEach } from '../batches.js'
import { event } from '../store-fixture.js'
import { GroupHistory, type Member, type MemberOptions, receive, transferState } from '../transfer-fixture.js'
import { assertSameContent, disk } from '../transfer-pair.js'
import {
  beginApplying,
  changed,
  collect,
  eventAt,
  filesWithSecret,
  fill,
  isFinished,
  openMember,
  pollUntil,
  SECRET,
  transform,
  untilFinished,
  withoutSecrets,
  wrongTokens
} from './transformation-fixture.js'

const COUNT = 150
const ERASING = withoutSecrets(COUNT)

async function group(count = COUNT, event: MemberOptions['event'] = {}) {
  const history = new GroupHistory()
  const open = (isLeader = false) => openMember(disk(history, { isLeader, event }))
  const leader = await open(true)
  const follow = (member: Member) => member.sequencer.follow(history.lastIndex)
  return { leader, open, follow, events: await fill(leader.store, count) }
}

const diskOf = ({ options }: Member) => options.fs as FaultyFileSystem

/** Advances the member's clock until the condition holds. */
function inTime({ clock }: Member, condition: () => boolean): Promise<void> {
  return pollUntil(() => {
    clock.advance(500)
    return condition()
  })
}

t.test('indexes find events that have moved twice, even after being rebuilt from the files', async t => {
  const { leader, events } = await group(2400, { segmentBytesMax: 330_000, extentBytes: 50_000 })
  const first = withoutSecrets(events.length)
  const second = new Map([2399, 0, 1, 900].map(token => [token, eventAt(token, 'z'.repeat(150_000))]))
  let before = events
  for (const changes of [first, second]) {
    const after = changed(before, changes)
    await beginApplying(leader.store, changes)
    t.same(await wrongTokens(leader.store, before, after), [], 'reads continue in the meantime')
    await untilFinished(leader.store)
    before = [...after, ...(await fill(leader.store, 10))]
    t.same(await wrongTokens(leader.store, before), [])
  }
  t.same(filesWithSecret(diskOf(leader)).length, 1, 'only later events contain the secret')
  await leader.close()
  const { store } = leader.options
  await purgeRange(store, { gte: Buffer.of(KeyKind.extentMarker), lt: Buffer.of(KeyKind.extentMarker + 1) })
  t.same(await wrongTokens((await openMember(leader.options)).store, before), [])
})

t.test('a read continues in the new file when its file is replaced', async t => {
  const { leader, events } = await group(COUNT, { tailBytesMax: 0 })
  const after = changed(events, ERASING)
  const fs = diskOf(leader)
  const rename = fs.rename.bind(fs)
  const reads: Promise<unknown>[] = []
  const request = { aggregateId: 'aggregate-1', initialSequence: 0, maxSequence: 0 }
  fs.rename = async (from, to) => {
    await rename(from, to)
    reads.push(wrongTokens(leader.store, events, after))
    reads.push(
      leader.store
        .feature(aggregateFeature)
        .events(request)
        .next()
        .then(() => [])
    )
    await new Promise(setImmediate)
  }
  await transform(leader.store, ERASING)
  t.ok(reads.length > 4)
  t.same((await Promise.all(reads)).flat(), [])
})

t.test(
  'a member with a full disk serves and transfers the new content, and later ends up with identical files',
  async t => {
    const { leader, open, follow, events } = await group()
    const slow = await open()
    diskOf(slow).freeBytes = async () => 0
    const second = new Map(events.slice(5).map((_, token) => [token, eventAt(token, `${token}`)]))
    await transform(leader.store, ERASING)
    await leader.store
      .feature(transformationFeature)
      .cancel(await collect(leader.store, new Map([[149, undefined]])))
    await transform(leader.store, second)
    await follow(slow)
    await pollUntil(() =>
      /Not enough disk space/.test(slow.store.feature(transformationFeature).progress.obstacle ?? '')
    )
    const failing = () => failingTransformations({ stores: () => [slow.store] })
    t.strictSame(failing(), [], 'a single failure is not reported')
    await inTime(slow, () => failing().length > 0)
    t.match(failing(), [{ work: 'transformation', reason: /Not enough disk space/ }])
    t.not(filesWithSecret(diskOf(slow)).length, 0)
    t.same(await wrongTokens(slow.store, changed(changed(events, ERASING), second)), [])

    await slow.checkpoint()
    const newcomer = await open()
    await transferState(slow, newcomer)
    await untilFinished(newcomer.store)
    await assertSameContent(t, leader, newcomer, 'the receiver completes the rewrite')
    diskOf(slow).freeBytes = FaultyFileSystem.prototype.freeBytes
    await inTime(slow, () => isFinished(slow.store))
    t.strictSame(failing(), [])
    await assertSameContent(t, leader, slow, 'the rewrite resumes once there is space')
  }
)

t.test('transfers keep the files that they started with, and leave no old content behind', async t => {
  const { leader, open, follow } = await group()
  const [away, resumed, byLog] = [await open(), await open(), await open()]
  for (const member of [resumed, byLog]) await t.rejects(transferState(leader, member, { breakAt: 2 }))
  const source = await leader.transfer.openSource()
  await beginApplying(leader.store, ERASING)
  await inTime(leader, () =>
    /transfer is copying/.test(leader.store.feature(transformationFeature).progress.obstacle ?? '')
  )
  await t.rejects(leader.store.feature(transformationFeature).compact(), /is APPLYING/)
  await receive(source, away)
  source.release()
  await inTime(leader, () => isFinished(leader.store))
  await leader.store.feature(transformationFeature).compact()
  await untilFinished(leader.store)
  await transferState(leader, away)
  await transferState(leader, resumed)
  await follow(byLog)
  for (const member of [away, resumed, byLog]) {
    await inTime(member, () => isFinished(member.store))
    await assertSameContent(t, leader, member, 'equal')
    t.same(filesWithSecret(diskOf(member)), [])
  }
})

t.test('a new stream waits until its node has caught up, unless there is no leader', async t => {
  const { leader, open, follow } = await group()
  const late = await open()
  await follow(late)
  await transform(leader.store, ERASING)
  const sequencer = Object.assign(late.sequencer, {
    leaderOf: (): string | undefined => undefined,
    readBarrier: (): Promise<unknown> => Promise.reject(new Error('too far behind'))
  })
  const sent: string[] = []
  const track = () =>
    late.store.track(0, { send: sendEach(message => sent.push(String(message)) > 0), end() {} }).start(1)
  track()
  await inTime(late, () => sent.length === 1)
  sequencer.leaderOf = () => 'leader'
  track()
  const untilMs = late.clock.now() + 5000
  await inTime(late, () => late.clock.now() > untilMs)
  sequencer.readBarrier = () => follow(late)
  await inTime(late, () => sent.length === 2)
  t.match(sent, [/Jane Roe/, /empty/])
})

t.test('so does a new DCB stream', async t => {
  const { leader, open, follow } = await group()
  const late = await open()
  await follow(late)
  await transform(leader.store, ERASING)
  const sequencer = Object.assign(late.sequencer, {
    leaderOf: (): string | undefined => undefined,
    readBarrier: (): Promise<unknown> => Promise.reject(new Error('too far behind'))
  })
  const sent: string[] = []
  const stream = async () => {
    const { reads } = late.store.feature(dcbFeature)
    for await (const batch of reads.stream({ from: 0, criteria: [] }, { view: 'dcb' }, new AbortController()))
      return sent.push('bytes' in batch ? String(batch.bytes) : '')
    return undefined
  }
  void stream()
  await inTime(late, () => sent.length === 1)
  sequencer.leaderOf = () => 'leader'
  void stream()
  const untilMs = late.clock.now() + 5000
  await inTime(late, () => late.clock.now() > untilMs)
  sequencer.readBarrier = () => follow(late)
  await inTime(late, () => sent.length === 2)
  t.same(
    sent.map(bytes => bytes.includes('Jane Roe')),
    [true, false]
  )
})

t.test('a search by time finds the new timestamps', async t => {
  const { store } = (await group()).leader
  await transform(
    store,
    new Map([
      [100, eventAt(100, '', 5000)],
      [20, eventAt(20, '', 0)]
    ])
  )
  t.same([await store.tokenAt(1020), await store.tokenAt(4000), await store.tokenAt(5001)], [21, 100, COUNT])
})

t.test('rejects invalid requests and changes nothing', async t => {
  const { leader, events } = await group()
  const calls = leader.store.feature(transformationFeature)
  await t.rejects(calls.start('x'.repeat(2001)), /at most 2000 characters/)
  const id = await collect(leader.store, new Map([[3, eventAt(3, 'overridden')]]))
  const before = await calls.list()
  const good = { id, sequence: 1, token: 3, replacement: undefined }
  const otherType = Buffer.from(events[3]!.toString('latin1').replace('Order', 'Offer'), 'latin1')
  const refused = [
    [{ id: 'other' }, /other is unknown/],
    [{ sequence: 0 }, /Wrong sequence.*Continue with sequence 1/],
    [{ sequence: 2 }, /Wrong sequence/],
    [{ token: -1 }, /no event with token -1/],
    [{ token: COUNT }, /no event with token 150/],
    [{ replacement: event('other', 0) }, /aggregate identifier "other"/],
    [{ replacement: event('aggregate-3', 1) }, /sequence number "1"/],
    [{ replacement: otherType }, /aggregate type "Offer"/],
    [{ replacement: Buffer.of(0, 1) }, /./]
  ] as const
  for (const [fault, pattern] of refused) await t.rejects(calls.change([{ ...good, ...fault }]), pattern)
  await t.rejects(calls.start('second'), /is ACTIVE, and a context can run only one at a time/)
  await t.rejects(calls.apply(id, 1, ''), /Wrong sequence/)
  diskOf(leader).freeBytes = async () => 1000
  await t.rejects(calls.apply(id, 0, ''), { code: 'AXONIQ-9100', message: /Free \d+ more bytes/ })
  diskOf(leader).freeBytes = FaultyFileSystem.prototype.freeBytes
  t.same(await calls.list(), before)

  const rivals = await Promise.allSettled([
    calls.change([good, { ...good, sequence: 2, token: -1 }]),
    calls.change([good])
  ])
  t.same(
    rivals.flatMap(each => (each.status === 'fulfilled' ? each.value : [])),
    [1],
    'a sequence is stored only once'
  )
  await calls.apply(id, 1, '')
  await t.rejects(calls.cancel(id), /Only an ACTIVE transformation/)
  await untilFinished(leader.store)
  t.same(await wrongTokens(leader.store, changed(events, new Map([[3, undefined]]))), [])
})

t.test('a corrupt shift table fails reads and transfers', async t => {
  const { leader, open, events } = await group()
  await transform(leader.store, ERASING)
  const [first] = leader.store.state.segments.summaries()
  // Flip two bits, because a single one would be corrected.
  for (const bit of [0, 1]) diskOf(leader).flipBit(diskOf(leader).paths[0]!, first!.dataLength + 35, bit)
  await t.rejects(wrongTokens(leader.store, events), {
    code: 'AXONIQ-9000',
    message: /its shift table does not match/
  })
  await t.rejects(transferState(leader, await open()), /is corrupt, and cannot be sent to a peer/)
})

t.test('a segment that is too corrupt to rewrite is replaced with the new version from a peer', async t => {
  const { leader, open, follow } = await group(COUNT, { tailBytesMax: 0 })
  const member = await open()
  await follow(member)
  await member.checkpoint()
  diskOf(member).zero(diskOf(member).paths[0]!, 2000, 3000)
  const rewritten = leader.store.state.segments
  let isOffered = false
  member.manager.repairSources = () => ({
    ...NO_REPAIR_SOURCES,
    records: isOffered ? [rewritten.integrity.source] : [],
    // An ordinary repair names no rewrite, so only the transformation learns of the new file.
    summaries: async (segment, _nextToken, rewrite) =>
      rewritten.summaries().filter(one => isOffered && rewrite !== undefined && one.segment === segment)
  })
  await transform(leader.store, ERASING)
  await follow(member)
  await inTime(member, () => failingTransformations({ stores: () => [member.store] }).length > 0)
  t.match(member.store.feature(transformationFeature).progress.obstacle, /corrupt/)

  isOffered = true
  await inTime(member, () => isFinished(member.store))
  t.equal(member.store.corruption, undefined)
  await assertSameContent(t, leader, member, 'after the fetch')
  t.same(filesWithSecret(diskOf(member)), [])
})

t.test('a compaction waits for a repair that is still copying the old version of a segment', async t => {
  const { leader, open, follow } = await group(COUNT, { tailBytesMax: 0 })
  const member = await open()
  await follow(member)
  await member.checkpoint()
  const peer = gate()
  const source = leader.store.state.segments.integrity.source
  let isAsked = false
  const slowSource: RecordSource = {
    shifts: range => source.shifts(range),
    records: async (...range) => {
      isAsked = true
      await peer.opened
      return source.records(...range)
    }
  }
  member.manager.repairSources = () => ({ ...NO_REPAIR_SOURCES, records: [slowSource] })
  const [path] = diskOf(member).paths
  diskOf(member).flipBit(path!, diskOf(member).contentOf(path!).lastIndexOf(SECRET), 0)
  await member.store.state.segments.integrity.check(0)
  await pollUntil(() => isAsked)

  await transform(leader.store, ERASING)
  await leader.store.feature(transformationFeature).compact()
  await follow(member)
  const progress = () => member.store.feature(transformationFeature).progress
  await inTime(member, () => isFinished(member.store) || progress().obstacle !== undefined)
  t.match(progress().obstacle, /a repair is still copying/)

  peer.open()
  await inTime(member, () => isFinished(member.store))
  t.same(filesWithSecret(diskOf(member)), [])
})
