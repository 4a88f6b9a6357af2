import t from 'tap'
import { SyncPolicy } from '../../../src/storage/journal/sync-policy.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'

/** Creates a policy and a file whose inline fsyncs take as long as `disk` specifies. */
async function subject(limitMs: number) {
  const fs = new FaultyFileSystem({ seed: 1 })
  const file = await fs.open('/f', 'create')
  const disk = { tookMs: 0.1, nowMs: 0 }
  const calls: string[] = []
  const policy = new SyncPolicy({
    limitMs,
    now: () => disk.nowMs,
    afterSends: async () => void calls.push('sends')
  })
  const timed: typeof file = {
    ...file,
    sync: async () => {
      calls.push('helper')
      return file.sync()
    },
    syncNow: () => {
      calls.push('loop')
      disk.nowMs += disk.tookMs
      file.syncNow()
    }
  }
  const syncs = async (count: number, bytes = 100) => {
    calls.length = 0
    for (let i = 0; i < count; i++) await policy.sync(timed, bytes)
    return calls.filter(each => each !== 'sends')
  }
  return { policy, disk, calls, syncs }
}

t.test('small writes are fsynced inline, after outgoing messages have been sent', async t => {
  const { policy, calls, syncs } = await subject(1)
  await syncs(2)
  t.same(calls, ['sends', 'loop', 'sends', 'loop'])
  t.equal(policy.syncsInLoop, 2)
  t.same(await syncs(1, 100_000), ['helper'], 'large writes are fsynced in the thread pool')
})

t.test('after a slow fsync, the thread pool takes over for fifty times its duration', async t => {
  const { disk, syncs } = await subject(1)
  for (let round = 0; round < 3; round++) {
    disk.tookMs = 3
    t.same(await syncs(1), ['loop'])
    t.same(await syncs(2), ['helper', 'helper'])
    disk.nowMs += 149
    t.same(await syncs(1), ['helper'])
    disk.nowMs += 1
    disk.tookMs = 0.1
    t.same(await syncs(3), ['loop', 'loop', 'loop'], 'a single slow fsync has no lasting effect')
  }
})

t.test('inline fsyncs on a slow disk back off to once a minute', async t => {
  const { disk, syncs } = await subject(1)
  disk.tookMs = 10
  for (const restMs of [500, 1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000]) {
    t.same(await syncs(1), ['loop'], 'one inline attempt')
    disk.nowMs += restMs - 1
    t.same(await syncs(1), ['helper'])
    disk.nowMs += 1
  }
})

t.test('with quick sync disabled, all fsyncs run in the thread pool', async t => {
  const policy = new SyncPolicy(undefined)
  const file = await new FaultyFileSystem({ seed: 1 }).open('/f', 'create')
  await policy.sync(file, 10)
  t.equal(policy.syncsInLoop, 0)
})
