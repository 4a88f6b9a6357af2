import t from 'tap'
import { keyedSnapshotFeature } from '../../../src/eventstore/index.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import { Member, transferState } from '../transfer-fixture.js'
import { dcbDisk } from './dcb-fixture.js'

t.test('keyed snapshots behave like a sorted map, across checkpoints and a transfer', async t => {
  const options = dcbDisk()
  const leader = await Member.open(options)
  const snapshots = leader.store.feature(keyedSnapshotFeature)
  const key = Buffer.from('key')
  const list = async ({ store }: Member, from = -(2n ** 63n), to = 2n ** 63n - 1n) => {
    const found: string[] = []
    for await (const { sequence, snapshot } of store.feature(keyedSnapshotFeature).list(key, from, to))
      found.push(`${sequence}:${snapshot[1]}`)
    return found.join()
  }
  const random = new SeededRandom(1)
  const model = new Map<number, number>()
  for (let step = 0; step < 500; step++) {
    const [sequence, from, to] = [random.below(60) - 5, random.below(30) - 6, random.below(70)]
    const deletes = random.chance(0.1)
    if (deletes) for (const older of model.keys()) if (older < sequence) model.delete(older)
    if (deletes && random.chance(0.5)) await snapshots.delete(key, BigInt(sequence))
    else {
      await snapshots.add(key, { sequence: BigInt(sequence), snapshot: Buffer.of(32, step % 128) }, deletes)
      model.set(sequence, step % 128)
    }
    if (random.chance(0.1)) await leader.checkpoint()
    const expected = [...model].filter(([at]) => from <= at && at < to).sort(([a], [b]) => b - a)
    if ((await list(leader, BigInt(from), BigInt(to))) !== expected.map(item => item.join(':')).join())
      t.fail(`step ${step}`)
  }
  await leader.checkpoint()
  const joined = await Member.open(dcbDisk(options.history))
  await transferState(leader, joined)
  t.equal(await list(joined), await list(leader))
  const snapshot = Buffer.of(32, 1)
  for (let sequence = 0n; sequence < 2100n; sequence++)
    await snapshots.add(key, { sequence, snapshot }, false)
  const entries = options.history.entries.length
  await snapshots.add(key, { sequence: 2n ** 63n - 2n, snapshot }, true)
  t.equal(await list(leader), '9223372036854775806:1')
  t.equal(options.history.entries.length - entries, 3, 'one entry deletes at most 1,000 snapshots')
})

t.test('a key has no last snapshot once all of its snapshots are deleted', async t => {
  const snapshots = (await Member.open(dcbDisk())).store.feature(keyedSnapshotFeature)
  const key = Buffer.from('key')
  for (const sequence of [1n, 2n]) await snapshots.add(key, { sequence, snapshot: Buffer.of(32, 1) }, false)
  await snapshots.delete(key, 3n)
  t.equal(await snapshots.last(key), undefined)
})

t.test('a scan yields each snapshot once, even if its key is deleted meanwhile', async t => {
  const member = await Member.open(dcbDisk())
  const snapshots = member.store.feature(keyedSnapshotFeature)
  const sequences = [[5n], [-(2n ** 63n), 0n, 7n], [1n, 2n]]
  for (const [key, ofKey] of sequences.entries()) {
    for (const [i, sequence] of ofKey.entries())
      await snapshots.add(Buffer.of(key), { sequence, snapshot: Buffer.of(32, 10 * key + i) }, false)
    if (key === 1) await member.checkpoint()
  }
  const scan = async (visit?: (keyHash: Buffer) => Promise<void>) => {
    const found: number[] = []
    for await (const batch of snapshots.all()) {
      const { keyHash, snapshot } = batch.pop()!
      found.push(snapshot[1]!)
      await visit?.(keyHash)
    }
    return found.sort((a, b) => a - b)
  }
  t.same(await scan(), [0, 10, 11, 12, 20, 21])
  t.same(await scan(keyHash => snapshots.deleteAll(keyHash)), [0, 12, 21], 'the newest come first')
  t.same(await scan(), [])
})

t.test('a request that fails after its first entry is not reported as refused', async t => {
  const { store } = await Member.open(dcbDisk())
  const snapshots = store.feature(keyedSnapshotFeature)
  const key = Buffer.from('key')
  const add = (sequence: number, prune: boolean) =>
    snapshots.add(key, { sequence: BigInt(sequence), snapshot: Buffer.of(32, 1) }, prune)
  await Promise.all(Array.from({ length: 2100 }, (_, i) => add(i, false)))
  const requests = [add(3000, true), snapshots.delete(key, 3000n)]
  store.closeStreams()
  await Promise.all(requests.map(request => t.rejects(request, { code: 'AXONIQ-10003' })))
  await t.rejects(add(3001, true), { code: 'AXONIQ-6000' })
})
