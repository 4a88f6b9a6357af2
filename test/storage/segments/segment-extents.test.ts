import t from 'tap'
import { EventSegments } from '../../../src/storage/segments/event-segments.js'
import {
  decodeExtent,
  encodeExtent,
  type SegmentExtent
} from '../../../src/storage/segments/format/segment-extent.js'
import type { RecordLocation, SegmentCheckpoint } from '../../../src/storage/segments/types.js'
import { StorageCorruptionError } from '../../../src/storage/storage-errors.js'
import type { FaultyFileSystem } from '../../../src/storage/testing/faulty-file-system.js'
import { checkpoint, contentOf, countOperations, fileOf, MIB, newDisk, openEmpty, reopen } from './stores.js'
import { firstDifference, Model, optionsOn, readFrom } from './transactions.js'

const SIZES = { segmentBytesMax: MIB, extentBytes: 50_000 }

interface Stopped {
  readonly disk: FaultyFileSystem
  readonly model: Model
  readonly at: SegmentCheckpoint
  readonly extents: readonly SegmentExtent[]
}

/** Writes about 800 KB to the active segment, which is a little more than sixteen extents. */
async function stopped(): Promise<Stopped> {
  const disk = newDisk()
  const segments = await openEmpty(disk, SIZES)
  const model = new Model()
  for (let i = 0; i < 270; i++) model.append(segments, [(i * 37) % 900, 1000 + ((i * 101) % 3000)])
  const at = await checkpoint(segments)
  const extents = segments.activeExtents()
  await segments.close()
  return { disk, model, at, extents }
}

t.test('recovery skips the known extents and produces the same result', async t => {
  const { disk, model, at, extents } = await stopped()
  t.ok(extents.length > 10, `${extents.length} extents`)
  const whole = countOperations(disk, 'read')
  await (await reopen(disk, at, SIZES)).close()
  const reads = countOperations(disk, 'read')
  const visited: number[] = []
  const options = optionsOn(disk, { ...SIZES, extents })
  const segments = await EventSegments.open(options, at, record => visited.push(record.firstToken))
  t.ok(reads.count <= whole.count, `${reads.count} reads instead of ${whole.count}`)
  t.equal(visited[0], extents.at(-1)!.nextToken)
  t.equal(visited.at(-1), model.records.at(-1)!.firstToken)
  t.equal(firstDifference(await readFrom(segments, 0), model.events), -1)
  const { positions, events } = contentOf(model, 0)
  t.equal(firstDifference(await segments.eventsAt(0, positions, 0, positions.length), events), -1)

  // The footer summarizes the whole segment, so a missing event would change it.
  const other = newDisk()
  const unbroken = await openEmpty(other, SIZES)
  for (const record of model.records) unbroken.append(record)
  for (let i = 0; i < 100; i++) {
    model.append(segments, [3000])
    unbroken.append(model.records.at(-1)!)
  }
  await checkpoint(segments)
  await checkpoint(unbroken)
  t.equal(segments.sealed().length, 1)
  t.ok(disk.contentOf(fileOf(0)).equals(other.contentOf(fileOf(0))), 'the sealed file has the same content')
  const locations: RecordLocation[] = []
  await segments.scan(0, (_, location) => locations.push(location))
  t.same(
    locations,
    model.locations.filter(({ segment }) => segment === 0),
    'a scan finds the same extents'
  )
})

t.test('an extent with a flipped bit is rejected', async t => {
  const { extents } = await stopped()
  const bytes = encodeExtent(extents[3]!)
  t.same(decodeExtent(bytes), extents[3])
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    bytes[bit >> 3]! ^= 1 << (bit & 7)
    if (decodeExtent(bytes) !== undefined) t.fail(`bit ${bit}`)
    bytes[bit >> 3]! ^= 1 << (bit & 7)
  }
  for (let length = 0; length < bytes.length; length++)
    if (decodeExtent(bytes.subarray(0, length)) !== undefined) t.fail(`torn at ${length}`)
})

t.test('extents that do not match the file are rejected, and the file is left unchanged', async t => {
  const { disk, at, extents } = await stopped()
  const before = disk.contentOf(fileOf(0))
  const changed = (index: number, change: Partial<SegmentExtent>) =>
    extents.map((extent, i) => (i === index ? { ...extent, ...change } : extent))
  const last = extents.at(-1)!
  const wrong: Record<string, readonly SegmentExtent[]> = {
    'of other records': extents
      .slice(0, 6)
      .map((extent, i) => (i === 5 ? { ...extent, recordsCrc: extent.recordsCrc ^ 1 } : extent)),
    'with one missing': extents.filter((_, i) => i !== 4),
    'without the first': extents.slice(1),
    'of another segment': extents.map(extent => ({ ...extent, segment: 7 })),
    'beyond the checkpoint': [
      ...extents,
      { ...last, firstToken: last.nextToken, nextToken: last.nextToken + 9 }
    ],
    'with another end': changed(extents.length - 1, { length: last.length - 1 })
  }
  for (const [label, known] of Object.entries(wrong)) {
    await t.rejects(reopen(disk, at, { ...SIZES, extents: known }), StorageCorruptionError, label)
    t.ok(disk.contentOf(fileOf(0)).equals(before))
  }
  await (await reopen(disk, at, { ...SIZES, extents })).close()
})
