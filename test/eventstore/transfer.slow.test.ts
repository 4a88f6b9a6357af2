import t from 'tap'
import { aggregateFeature, scheduleFeature } from '../../src/eventstore/index.js'
import type { FaultyFileSystem } from '../../src/storage/testing.js'
import { sendEach } from './batches.js'
import { event } from './store-fixture.js'
import {
  AGGREGATES,
  contentOf,
  Member,
  runWorkload,
  TransferInterruptedError,
  transferState
} from './transfer-fixture.js'
import { assertSameContent, disk, pair } from './transfer-pair.js'

t.test(
  'an empty node receives the same content, applies later log entries, and keeps everything across a restart',
  async t => {
    const { history, leader, options } = await pair()
    await runWorkload(leader, 300)
    const joined = await Member.open(options)
    await transferState(leader, joined)
    await assertSameContent(t, leader, joined, 'after the install')
    await runWorkload(leader, 50, 2)
    await joined.sequencer.follow(history.lastIndex)
    await assertSameContent(t, leader, joined, 'after applying the log')
    await joined.close()
    const restarted = await Member.open({ ...options, known: history.lastIndex })
    await assertSameContent(t, leader, restarted, 'after a restart')
    await runWorkload(leader, 100, 3)
    await restarted.sequencer.follow(history.lastIndex)
    await restarted.checkpoint()
    await assertSameContent(t, leader, restarted, 'after applying more of the log')
    await leader.close()
    await restarted.close()
  }
)

t.test('a restarted node resumes at the position and membership of the received state', async t => {
  const { leader, options } = await pair()
  await runWorkload(leader, 40)
  const joined = await Member.open(options)
  await transferState(leader, joined)
  const { position } = joined.sequencer
  t.match(position, { index: leader.options.history.lastIndex, membership: { conf: { voters: [1, 2] } } })
  await joined.close()
  const restarted = await Member.open(options)
  t.same(restarted.sequencer.position, position)
  await restarted.close()
  await leader.close()
})

t.test('a lagging node receives only the missing data', async t => {
  const { history, leader, options } = await pair()
  await runWorkload(leader, 400)
  const behind = await Member.open(options)
  await behind.sequencer.follow(history.lastIndex)
  await behind.checkpoint()
  const had = behind.store.state.segments.stats.bytes
  await runWorkload(leader, 60, 2)
  const { bytes } = await transferState(leader, behind)
  const whole = leader.store.state.segments.stats.bytes
  t.ok(
    whole - had > 8 * 1024 && had > 100 * 1024,
    'the node already has much of the data, and some segments are new'
  )
  const state = 60 * 1024
  t.ok(bytes < whole - had + state, `${bytes} bytes were sent for ${whole - had} new bytes plus the keys`)
  await assertSameContent(t, leader, behind, 'after the install')
  await runWorkload(leader, 20, 3)
  await behind.sequencer.follow(history.lastIndex)
  await assertSameContent(t, leader, behind, 'after applying the log')
  await leader.close()
  await behind.close()
})

t.test("segments that are corrupt or have a different size are replaced with the peer's", async t => {
  const { history, leader, options } = await pair()
  await runWorkload(leader, 200)
  const other = await Member.open({ ...options, event: { segmentBytesMax: 5000 } })
  await other.sequencer.follow(history.lastIndex)
  await other.checkpoint()
  await runWorkload(leader, 30, 2)
  await transferState(leader, other)
  await assertSameContent(t, leader, other, 'after replacing segments of a different size')
  await other.close()

  const own = await Member.open({ ...options, known: history.lastIndex })
  await runWorkload(leader, 5, 3)
  await leader.checkpoint()
  const fs = options.fs as FaultyFileSystem
  const active = fs.paths.filter(path => path.endsWith('.events')).at(-1)!
  fs.flipBit(active, 100, 3)
  await t.rejects(
    transferState(leader, own),
    { message: /is corrupt/ },
    'data reused from a local file is verified'
  )
  await transferState(leader, own)
  await runWorkload(leader, 5, 4)
  await own.sequencer.follow(history.lastIndex)
  await assertSameContent(t, leader, own, 'after corruption')
  await leader.close()
  await own.close()
})

t.test(
  'a transfer interrupted at any chunk leaves the old state, and the next one sends only the remainder',
  async t => {
    const { history, leader, options } = await pair()
    await runWorkload(leader, 150)
    const behind = await Member.open(options)
    await behind.sequencer.follow(history.lastIndex)
    await behind.checkpoint()
    const before = await contentOf(behind, AGGREGATES)
    await runWorkload(leader, 150, 2)
    const whole = await transferState(leader, await Member.open(disk(history)))
    let previous = Number.POSITIVE_INFINITY
    for (let breakAt = 0; ; breakAt++) {
      const chunks = await bytesLeft(leader, behind)
      t.ok(chunks <= previous, `${chunks} chunks remain, down from ${previous}`)
      previous = chunks
      // Each attempt delivers one chunk before the stream is interrupted.
      const result = await transferState(leader, behind, { breakAt: 1 }).catch((error: unknown) => error)
      if (!(result instanceof TransferInterruptedError)) throw result
      t.same(await contentOf(behind, AGGREGATES), before, 'the old state is unchanged')
      if (breakAt > whole.chunks) break
    }
    await transferState(leader, behind)
    await assertSameContent(t, leader, behind, 'after the last attempt')
    await leader.close()
    await behind.close()
  }
)

/** Returns the number of bytes that a transfer would send now. */
async function bytesLeft(from: Member, to: Member): Promise<number> {
  const source = await from.transfer.openSource()
  const sink = await to.transfer.openSink()
  let bytes = 0
  const have = await sink.begin(source.manifest)
  for await (const chunk of source.chunks(have)) bytes += chunk.length
  await sink.abort()
  source.release()
  return bytes
}

t.test(
  'appends and checkpoints on the sender do not disturb a transfer, and the next attempt includes them',
  async t => {
    const { history, leader, options } = await pair()
    await runWorkload(leader, 200)
    const joined = await Member.open(options)
    let seed = 10
    const disturb = async () => {
      await runWorkload(leader, 10, ++seed)
      await leader.checkpoint()
    }
    for (const breakAt of [3, 7, 20]) {
      await t.rejects(transferState(leader, joined, { breakAt, onChunk: disturb }), {
        name: 'TransferInterruptedError'
      })
      t.equal(joined.store.lastToken(), -1, 'the received data is not visible yet')
    }
    await transferState(leader, joined, { onChunk: disturb })
    await joined.sequencer.follow(history.lastIndex)
    await assertSameContent(t, leader, joined, 'at the end')
    await leader.close()
    await joined.close()
  }
)

t.test(
  'during an install, streams continue from their token and running reads return complete results',
  async t => {
    const { history, leader, options } = await pair()
    for (let i = 0; i < 400; i++)
      await leader.store.feature(aggregateFeature).append([event('long', i, 1000 + i, 'x'.repeat(100))])
    const behind = await Member.open(options)
    await behind.sequencer.follow(300)
    await behind.checkpoint()
    const got: Buffer[] = []
    const tracker = behind.store.track(0, {
      send: sendEach(message => got.push(message) > 0),
      end: () => t.fail('ended')
    })
    tracker.start(1000)
    while (got.length < 300) await new Promise(resolve => setImmediate(resolve))
    const request = { aggregateId: 'long', initialSequence: 0, maxSequence: 0 }
    const reading = behind.store.feature(aggregateFeature).events(request)
    const first = await reading.next()
    const moving = transferState(leader, behind)
    const asked: Promise<number>[] = []
    for (let i = 0; i < 200; i++) {
      asked.push(behind.store.feature(aggregateFeature).highestSequence(`nobody-${i}`))
      await new Promise(resolve => setImmediate(resolve))
    }
    await moving
    t.same(new Set(await Promise.all(asked)), new Set([-1]))
    let count = (first.value as Buffer[]).length
    for await (const events of reading) count += events.length
    t.ok(count === 300 || count === 400, `${count} events, without a gap`)
    while (got.length < 400) await new Promise(resolve => setImmediate(resolve))
    t.equal(tracker.nextToken, 400)
    await leader.store.feature(aggregateFeature).append([event('long', 400)])
    await behind.sequencer.follow(history.lastIndex)
    while (got.length < 401) await new Promise(resolve => setImmediate(resolve))
    tracker.stop()
    await leader.close()
    await behind.close()
  }
)

t.test('a stream that is waiting for events receives those of a newly installed state', async t => {
  const { leader, options } = await pair()
  await runWorkload(leader, 20)
  const joined = await Member.open(options)
  const got: Buffer[] = []
  const tracker = joined.store.track(0, {
    send: sendEach(message => got.push(message) > 0),
    end: () => t.fail('ended')
  })
  tracker.start(10_000)
  for (let i = 0; i < 5; i++) await new Promise(resolve => setImmediate(resolve))
  await transferState(leader, joined)
  while (got.length <= leader.store.lastToken()) await new Promise(resolve => setImmediate(resolve))
  tracker.stop()
  await leader.close()
  await joined.close()
})

t.test('scheduled events of the new state are published when they are due', async t => {
  const { leader, options } = await pair()
  const token = await leader.store
    .feature(scheduleFeature)
    .schedule(leader.clock.now() + 60_000, event('', 0, 1000, 'due'))
  const joined = await Member.open(options)
  await transferState(leader, joined)
  t.same(
    (await joined.store.state.stateOf(scheduleFeature).stored.due(Number.MAX_SAFE_INTEGER, 9)).map(
      due => due.token
    ),
    [token]
  )
  for (let i = 0; i < 20; i++) await new Promise(resolve => setImmediate(resolve))
  joined.clock.advance(61_000)
  while (joined.store.feature(scheduleFeature).count > 0) await new Promise(resolve => setImmediate(resolve))
  t.equal(joined.store.lastToken(), leader.store.lastToken() + 1)
  await joined.close()
  await leader.close()
})
