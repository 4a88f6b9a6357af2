import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { EventSegments, type OffloadedRead } from '../../../src/storage/index.js'
import { createReadResources } from '../../../src/storage/segments/read/read-resources.js'
import { CrashedError, FaultyFileSystem } from '../../../src/storage/testing/faulty-file-system.js'
import { checkpoint, fileOf, framePositions, MIB, openEmpty, reopen } from './stores.js'
import { firstDifference, Model, optionsOn, readFrom } from './transactions.js'

/** Creates three sealed segments of two events each, and a reader that serves remote copies of them. */
async function filled(seed: number) {
  const disk = new FaultyFileSystem({ seed })
  const model = new Model()
  const segments = await openEmpty(disk)
  for (let i = 0; i < 7; i++) model.append(segments, [1500])
  const at = await checkpoint(segments)
  const full = segments.retention.storedBefore(7)
  await segments.close()
  const copies = new Map(full.map(({ segment }) => [segment, Buffer.from(disk.contentOf(fileOf(segment)))]))
  const readOffloaded = async ({ summary, target, position }: OffloadedRead) =>
    void copies.get(summary.segment)!.copy(target, 0, position)
  return { disk, model, at, full, copies, readOffloaded }
}

const ATTESTED = { kind: 'attested', nodes: ['secondary'], required: 1 } as const

t.test(
  'events remain readable after a power failure at any step of offloading, fetching and deleting',
  async t => {
    for (let step = 1, isDone = false; !isDone; step++) {
      const { disk, model, at, full, readOffloaded } = await filled(step)
      const { retention } = await EventSegments.open(
        optionsOn(disk.attach(), { readOffloaded }),
        at,
        () => {}
      )
      let deletedBefore = 0
      disk.crashAfter(step)
      try {
        for (const summary of full) await retention.offload(summary, ATTESTED, () => true)
        await retention.fetch(full[2]!)
        deletedBefore = 4
        retention.deleteBefore(4)
        await retention.removeBefore(4)
        isDone = true
      } catch (error) {
        if (!(error instanceof CrashedError)) throw error
      }
      disk.crash()
      // A fetched segment must not need the other node again.
      const segments = await reopen(disk, at, deletedBefore === 0 ? { readOffloaded } : { deletedBefore })
      t.equal(firstDifference(await readFrom(segments, deletedBefore), model.events.slice(deletedBefore)), -1)
      t.equal(disk.paths.length, 4 - deletedBefore / 2, 'no file is left over')
    }
  }
)

t.test("a segment's age counts from the first record of the next segment", async t => {
  const { disk, model, at } = await filled(1)
  const { retention } = await reopen(disk, at)
  const { storedAtMs } = model.records[4]!
  t.same(
    [
      await retention.endOfSegmentsSealedBy(0),
      await retention.endOfSegmentsSealedBy(storedAtMs - 1),
      await retention.endOfSegmentsSealedBy(storedAtMs)
    ],
    [0, 2, 4]
  )
  for (const summary of retention.storedBefore(4)) await retention.offload(summary, ATTESTED, () => true)
  t.same(
    [await retention.endOfSegmentsSealedBy(0), await retention.endOfSegmentsSealedBy(storedAtMs)],
    [0, 4],
    'a longer retention time also protects segments that are already offloaded'
  )
})

t.test(
  'an offload that is no longer safe changes nothing, and corrupt data from another node is rejected',
  async t => {
    const { disk, at, full, copies, readOffloaded } = await filled(1)
    const segments = await reopen(disk, at, { readOffloaded })
    const { retention } = segments
    const release = retention.hold()
    t.equal(await retention.offload(full[0]!, ATTESTED, () => true), false)
    release()
    t.equal(await retention.offload(full[0]!, ATTESTED, () => false), false)
    await retention.verify(full[0]!)
    await retention.offload(full[0]!, ATTESTED, () => true)
    copies.get(0)![100]! ^= 1
    await t.rejects(readFrom(segments, 0), /is corrupt/)
    await t.rejects(retention.fetch(full[0]!), /is corrupt/)
    t.equal(retention.has(full[0]!), false)
  }
)

t.test('a segment can be offloaded from a completely full disk', async t => {
  const { disk, model, at, full, readOffloaded } = await filled(1)
  const { retention } = await reopen(disk, at, { readOffloaded })
  disk.spaceBytes = disk.paths.reduce((sum, path) => sum + disk.contentOf(path).length, 0)
  await retention.offload(full[0]!, ATTESTED, () => true)
  t.equal(await disk.freeBytes(), full[0]!.fileLength - 44)
  disk.crash()
  t.equal(firstDifference(await readFrom(await reopen(disk, at, { readOffloaded }), 0), model.events), -1)
})

t.test('large reads whose segment is offloaded while they wait hold no permit for the disk', async t => {
  const disk = new FaultyFileSystem({ seed: 1 })
  const model = new Model()
  const written = await openEmpty(disk)
  for (const bytes of [MIB, MIB, 100]) model.append(written, [bytes])
  const at = await checkpoint(written)
  await written.close()
  const copy = Buffer.from(disk.contentOf(fileOf(0)))
  const stalled: (() => void)[] = []
  const stall = () => new Promise<void>(resolve => stalled.push(resolve))
  const shared = createReadResources()
  const readOffloaded = ({ target, position }: OffloadedRead) =>
    stall().then(() => void copy.copy(target, 0, position))
  const segments = await reopen(disk, at, { ...shared, readOffloaded })
  const read = shared.openFiles.read.bind(shared.openFiles)
  shared.openFiles.read = (segment, target, position) =>
    read(segment, target, position).finally(() => target.length > MIB && stall())
  const reads = Array.from({ length: 6 }, () => segments.eventsAt(0, framePositions(model, 0), 0, 1))
  await segments.retention.offload(segments.retention.storedBefore(1)[0]!, ATTESTED, () => true)
  t.equal(stalled.length, 2, 'two reads are on the disk')
  for (const resume of stalled.splice(0)) resume()
  await setImmediate()
  t.equal(stalled.length, 4, 'the others all wait for the other node')
  t.equal(shared.readSlots.available, shared.readSlots.permits)
  for (const resume of stalled) resume()
  for (const events of await Promise.all(reads))
    t.equal(firstDifference(events, model.events.slice(0, 1)), -1)
})
