import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { createReadResources, removeSegments } from '../../../src/storage/index.js'
import { NodeFileSystem } from '../../../src/storage/node-file-system.js'
import { EventSegments } from '../../../src/storage/segments/event-segments.js'
import { BLOCK_BYTES } from '../../../src/storage/segments/format/block-index.js'
import { RECORD_HEADER_BYTES } from '../../../src/storage/segments/format/record-header.js'
import { isSameSegment, verifySegment } from '../../../src/storage/segments/segment-summary.js'
import type { SegmentCheckpoint } from '../../../src/storage/segments/types.js'
import { EventTail } from '../../../src/storage/segments/write/event-tail.js'
import { BYTES_PER_SYNC } from '../../../src/storage/segments/write/segment-writer.js'
import { StorageFullError } from '../../../src/storage/storage-errors.js'
import { SeededRandom } from '../../../src/storage/testing/seeded-random.js'
import { checkpoint, countOperations, FRAME, fileOf, MIB, newDisk, openEmpty, reopen } from './stores.js'
import { DIRECTORY, eventOf, firstDifference, Model, optionsOn, readFrom } from './transactions.js'

t.test('a record that fits exactly stays in its segment, and one more byte starts a new segment', async t => {
  const recordBytes = RECORD_HEADER_BYTES + FRAME + 100
  for (const [extra, sealed] of [
    [0, 0],
    [-1, 1]
  ] as const) {
    const segments = await openEmpty(newDisk(), { segmentBytesMax: recordBytes * 2 + extra })
    const model = new Model()
    model.append(segments, [100])
    const second = model.append(segments, [100])
    t.equal(segments.sealed().length, sealed)
    t.same(
      second,
      sealed === 0 ? { segment: 0, extent: 0, position: recordBytes } : { segment: 1, extent: 1, position: 0 }
    )
    t.equal(segments.activeSegment, sealed)
    const third = model.append(segments, [0])
    t.equal(third.segment, sealed === 0 ? 2 : 1)
    t.equal(firstDifference(await readFrom(segments, 0), model.events), -1)
  }
})

t.test('a transaction larger than a segment gets its own segment', async t => {
  const disk = newDisk()
  const model = new Model()
  const segments = await openEmpty(disk, { segmentBytesMax: 1000 })
  model.append(segments, [10])
  t.same(model.append(segments, [900, 900, 900]), { segment: 1, extent: 1, position: 0 })
  t.same(model.append(segments, [10]), { segment: 4, extent: 4, position: 0 })
  const at = await checkpoint(segments)
  t.same(
    segments.sealed().map(({ segment, lastToken }) => [segment, lastToken]),
    [
      [0, 0],
      [1, 3]
    ]
  )
  t.equal(segments.sealed()[1]!.length, disk.contentOf(fileOf(1)).length)
  await segments.close()
  const reopened = await reopen(disk, at, { segmentBytesMax: 1000 })
  t.equal(firstDifference(await readFrom(reopened, 0), model.events), -1)
})

t.test('file contents depend only on what was appended, not on when it was flushed', async t => {
  const contents = []
  for (const flushEvery of [1, 7, 1000]) {
    const disk = newDisk()
    const random = new SeededRandom(5)
    const model = new Model()
    let segments = await openEmpty(disk, { segmentBytesMax: 300_000 })
    for (let i = 0; i < 300; i++) {
      model.append(
        segments,
        Array.from({ length: 1 + random.below(9) }, () => random.below(1500))
      )
      if (i % flushEvery === 0) await segments.flush()
      if (i !== 150) continue
      const at = await checkpoint(segments)
      await segments.close()
      segments = await reopen(disk, at, { segmentBytesMax: 300_000 })
    }
    await segments.close()
    contents.push(new Map(disk.paths.map(path => [path, disk.contentOf(path).toString('base64')])))
  }
  t.ok(contents[0]!.size > 3)
  t.same(contents[0], contents[1])
  t.same(contents[0], contents[2])
})

t.test('recovery from any checkpoint restores the events up to that checkpoint', async t => {
  const disk = newDisk()
  const model = new Model()
  const segments = await openEmpty(disk)
  const checkpoints: SegmentCheckpoint[] = [await checkpoint(segments)]
  for (let i = 0; i < 60; i++) {
    model.append(segments, [i * 9, 20])
    if (i % 2 === 0) checkpoints.push(await checkpoint(segments))
  }
  await segments.close()
  for (const at of checkpoints.reverse()) {
    const reopened = await reopen(disk, at)
    model.cut(at.nextToken)
    t.same(reopened.checkpointPosition(), at)
    t.equal(firstDifference(await readFrom(reopened, 0), model.events), -1, `checkpoint at ${at.nextToken}`)
    await reopened.close()
  }
  t.equal(disk.paths.length, 0, 'nothing was stored at the first checkpoint')
})

t.test('recovery removes events beyond the checkpoint and leaves unrelated files alone', async t => {
  const disk = newDisk()
  const segments = await openEmpty(disk)
  const model = new Model()
  for (let i = 0; i < 5; i++) model.append(segments, [1000])
  const at = await checkpoint(segments)
  const before = disk.paths.map(path => disk.contentOf(path))
  for (let i = 0; i < 20; i++) model.append(segments, [1000])
  await segments.flush()
  const notes = await disk.open(`${DIRECTORY}/notes.txt`, 'create')
  await notes.write([Buffer.from('mine')], 0)
  const active = await disk.open(fileOf(at.segment), 'write')
  await active.write([Buffer.from('torn')], at.length + 50)
  const reopened = await reopen(disk, at)
  t.same(
    disk.paths.filter(path => path.endsWith('.events')).map(path => disk.contentOf(path)),
    before
  )
  t.ok(await disk.exists(`${DIRECTORY}/notes.txt`))
  await reopened.close()
  const fresh = await openEmpty(disk)
  t.same(disk.paths, [`${DIRECTORY}/notes.txt`], 'without a checkpoint, no event is known to be durable')
  t.equal(fresh.nextToken, 0)
})

t.test('a segment that is sealed during an fsync is written and fsynced completely', async t => {
  const disk = newDisk()
  const segments = await openEmpty(disk)
  const model = new Model()
  model.append(segments, [1000])
  disk.injectFault(operation => {
    if (operation === 'sync' && model.records.length < 4)
      for (let i = 0; i < 3; i++) model.append(segments, [2000])
    return undefined
  })
  await checkpoint(segments)
  t.ok(segments.stats.unwrittenBytes > 0 && segments.sealed().length > 0)
  t.equal(firstDifference(await readFrom(segments, 0), model.events), -1)
  const at = await checkpoint(segments)
  await segments.close()
  const reopened = await reopen(disk, at)
  t.equal(firstDifference(await readFrom(reopened, 0), model.events), -1)
})

t.test('on a full disk all events stay readable, and a later flush writes them', async t => {
  const disk = newDisk()
  const segments = await openEmpty(disk)
  const model = new Model()
  for (let i = 0; i < 10; i++) model.append(segments, [500])
  await segments.flush()
  disk.spaceBytes = 8000
  for (let i = 0; i < 30; i++) model.append(segments, [500])
  for (let i = 0; i < 3; i++) {
    await t.rejects(segments.flush(), {
      name: 'StorageFullError',
      message: /Not enough disk space .+ free up space/
    })
    model.append(segments, [500])
  }
  await t.rejects(segments.sync(segments.checkpointPosition()), StorageFullError)
  t.ok(segments.stats.unwrittenBytes > 0)
  t.equal(firstDifference(await readFrom(segments, 0), model.events), -1)
  disk.spaceBytes = MIB
  const at = await checkpoint(segments)
  t.equal(segments.stats.unwrittenBytes, 0)
  await segments.close()
  const reopened = await reopen(disk, at)
  t.equal(firstDifference(await readFrom(reopened, 0), model.events), -1)
})

t.test('after a failed fsync, every later write fails too', async t => {
  const disk = newDisk()
  const segments = await openEmpty(disk)
  new Model().append(segments, [5])
  const failure = new Error('the disk is gone')
  disk.injectFault(operation => (operation === 'sync' ? failure : undefined))
  await t.rejects(checkpoint(segments), failure)
  disk.injectFault(undefined)
  await t.rejects(checkpoint(segments), failure)
  await t.rejects(segments.flush(), failure)
  await segments.close()
})

t.test(
  'large amounts of data are fsynced in the background, and a failure there fails the checkpoint',
  async t => {
    const disk = newDisk()
    const segments = await openEmpty(disk, { segmentBytesMax: 64 * MIB })
    const syncs = countOperations(disk, 'sync')
    const model = new Model()
    model.append(segments, [BYTES_PER_SYNC - MIB])
    await segments.flush()
    await setImmediate()
    t.equal(syncs.count, 0)
    model.append(segments, [MIB])
    await segments.flush()
    await setImmediate()
    t.equal(syncs.count, 1)
    const failure = new Error('the disk is gone')
    disk.injectFault(operation => (operation === 'sync' ? failure : undefined))
    model.append(segments, [BYTES_PER_SYNC])
    await segments.flush()
    await setImmediate()
    disk.injectFault(undefined)
    await t.rejects(checkpoint(segments), failure)
    await segments.close()
  }
)

t.test('queued flushes share one write, and an fsync flushes unwritten data first', async t => {
  const directory = await mkdtemp(join(tmpdir(), 'segments-'))
  t.teardown(() => rm(directory, { recursive: true }))
  const segments = await EventSegments.open(
    optionsOn(new NodeFileSystem(), { directory }),
    undefined,
    () => {}
  )
  const model = new Model()
  const first = model.append(segments, [100_000])
  t.equal(first.position, 0)
  const one = segments.flush()
  model.append(segments, [100_000])
  const two = segments.flush()
  model.append(segments, [100_000])
  t.equal(segments.flush(), two)
  await one
  await two
  t.equal(segments.stats.unwrittenBytes, 0)
  const at = segments.checkpointPosition()
  model.append(segments, [50])
  await segments.sync(at)
  const files = await readdir(directory)
  t.equal(files.length, 4)
  t.ok((await readFile(join(directory, files[2]!))).length > 100_000)
  await segments.close()
})

t.test('removing segments deletes all their files and no unrelated ones', async t => {
  const directory = await mkdtemp(join(tmpdir(), 'segments-'))
  t.teardown(() => rm(directory, { recursive: true, force: true }))
  for (const foreign of [false, true]) {
    const fs = new NodeFileSystem()
    const own = join(directory, 'orders')
    await mkdir(own, { recursive: true })
    if (foreign) await writeFile(join(own, 'notes.txt'), 'mine')
    const segments = await EventSegments.open(optionsOn(fs, { directory: own }), undefined, () => {})
    const model = new Model()
    for (let i = 0; i < 20; i++) model.append(segments, [900])
    await segments.sync(segments.checkpointPosition())
    await readFrom(segments, 0)
    await segments.close()
    await removeSegments({ fs, directory: own, suffix: '.events' }, { kind: 'ordered' })
    t.same(await readdir(foreign ? own : directory), foreign ? ['notes.txt'] : [])
    t.throws(() => model.append(segments, [1]))
  }
})

t.test('a transaction that exceeds a limit is rejected and changes nothing', async t => {
  const segments = await openEmpty(newDisk())
  const model = new Model()
  model.append(segments, [10, 20])
  const record = model.transaction([30, 40])
  const before = JSON.stringify([segments.checkpointPosition(), segments.stats])
  t.throws(() => segments.append({ ...record, firstToken: 3 }), /must not leave a gap/)
  t.throws(() => segments.append({ ...record, count: 1 }), /exactly `count` frames/)
  t.throws(() => segments.append({ ...record, events: record.events.subarray(1) }), /exactly `count` frames/)
  t.throws(() => segments.append({ ...record, count: 0, events: Buffer.alloc(0) }), /exactly `count` frames/)
  t.equal(JSON.stringify([segments.checkpointPosition(), segments.stats]), before)
  segments.append(record)
  t.equal(firstDifference(await readFrom(segments, 0), model.events), -1)
})

t.test('recovery yields to the event loop regularly', async t => {
  const disk = newDisk()
  const segments = await openEmpty(disk, { segmentBytesMax: 64 * MIB })
  let token = 0
  const small = new Model().transaction(Array.from({ length: 1000 }, () => 4))
  for (let i = 0; i < 100; i++) {
    segments.append({ ...small, firstToken: token })
    token += small.count
  }
  const at = await checkpoint(segments)
  await segments.close()
  let ticks = 0
  let opened = false
  const count = async () => {
    while (!opened) {
      ticks++
      await setImmediate()
    }
  }
  const counted = count()
  await reopen(disk, at, { segmentBytesMax: 64 * MIB })
  opened = true
  await counted
  t.ok(ticks >= 100_000 / 10_000, `${ticks} ticks`)
})

t.test('the in-memory tail is bounded, but retains all unwritten events', async t => {
  const segments = await openEmpty(newDisk(), { segmentBytesMax: 10 * MIB, tailBytesMax: 200_000 })
  const model = new Model()
  for (let i = 0; i < 2000; i++) model.append(segments, [400])
  const { unwrittenBytes, tailBytes, bytes } = segments.stats
  t.equal(unwrittenBytes, 2000 * (RECORD_HEADER_BYTES + FRAME + 400))
  t.equal(tailBytes, unwrittenBytes)
  t.equal(bytes, unwrittenBytes)
  await segments.flush()
  t.equal(segments.stats.unwrittenBytes, 0)
  t.ok(
    segments.stats.tailBytes <= 200_000 && segments.stats.tailBytes > 150_000,
    `${segments.stats.tailBytes}`
  )
  const none = await openEmpty(newDisk(), { segmentBytesMax: 10 * MIB, tailBytesMax: 0 })
  const small = new Model()
  for (let i = 0; i < 2000; i++) small.append(none, [400])
  await none.flush()
  t.ok(none.stats.tailBytes < BLOCK_BYTES + 500, 'the newest block always stays in memory')
  t.equal(firstDifference(await readFrom(none, 0), small.events), -1)
})

t.test('a large record is copied neither into the tail nor out of it', async t => {
  const segments = await openEmpty(newDisk())
  const model = new Model()
  model.append(segments, [50_000, 20])
  const { events } = await segments.cursor(0).next(2, MIB)
  t.equal(events[0]!.buffer, model.records[0]!.events.buffer, 'the event uses the buffer that was appended')
  t.same(events[1], eventOf(1, 20))
})

t.test('the tail does not retain the larger buffers in which its records arrived', async t => {
  for (const eventBytes of [200, 3000, 10_000]) {
    const segments = await openEmpty(newDisk(), { segmentBytesMax: 10 * MIB, tailBytesMax: 10 * MIB })
    const model = new Model()
    for (let i = 0; i < 200; i++) {
      const record = model.transaction([eventBytes])
      // A follower receives the entries of all contexts in the same socket reads.
      const received = Buffer.alloc(64 * 1024)
      segments.append({ ...record, events: received.subarray(0, record.events.copy(received)) })
    }
    const { events } = await segments.cursor(0).next(200, 10 * MIB)
    t.equal(firstDifference(events, model.events), -1)
    const buffers = [...new Set(events.map(({ buffer }) => buffer))]
    const retainedBytes = buffers.reduce((sum, { byteLength }) => sum + byteLength, 0)
    t.ok(retainedBytes < 2 * segments.stats.tailBytes, `${retainedBytes} bytes for events of ${eventBytes}`)
  }
})

t.test('an emptied tail lets go of its last block, whose events may have been erased', async t => {
  const model = new Model()
  const tail = new EventTail(0)
  const pushed = () => tail.push(model.transaction([10]), 0).buffer
  const block = pushed()
  t.equal(pushed(), block)
  tail.trim(0, tail.nextToken)
  t.not(pushed(), block)
})

t.test('the tails of all contexts share one limit, which never evicts unwritten events', async t => {
  const options = {
    ...createReadResources({ tailsBytesMax: 300_000 }),
    segmentBytesMax: 250_000,
    tailBytesMax: 200_000
  }
  const [idle, busy] = [await openEmpty(newDisk(), options), await openEmpty(newDisk(), options)]
  const [model, other] = [new Model(), new Model()]
  for (let i = 0; i < 500; i++) model.append(idle, [400])
  await idle.flush()
  for (let i = 0; i < 100; i++) model.append(idle, [400])
  for (let i = 0; i < 500; i++) other.append(busy, [400])
  await busy.flush()
  t.ok(idle.stats.tailBytes < idle.stats.unwrittenBytes + BLOCK_BYTES + 500)
  t.ok(busy.stats.tailBytes > 150_000)
  t.equal(firstDifference(await readFrom(idle, 0), model.events), -1)
  await Promise.all([idle.close(), busy.close()])
  t.equal(options.tailBudget.used, 0)
})

t.test('verifying against a summary detects any change to the file, including its footer', async t => {
  const disk = newDisk()
  const segments = await openEmpty(disk)
  const model = new Model()
  for (let i = 0; i < 24; i++) model.append(segments, [300, 0, 50])
  await checkpoint(segments)
  const full = segments.summaries()[0]!
  const path = fileOf(full.segment)
  await verifySegment(disk, path, full)
  const whole = disk.contentOf(path)
  t.equal(whole.length, full.fileLength)
  for (let offset = 0; offset < whole.length; offset += offset < full.dataLength ? 13 : 1) {
    disk.flipBit(path, offset, offset % 8)
    const noticed = await verifySegment(disk, path, full).then(
      () => false,
      () => true
    )
    if (!noticed) t.fail(`byte ${offset}`)
    disk.flipBit(path, offset, offset % 8)
  }
  const file = await disk.open(path, 'write')
  for (const length of [0, 100, full.dataLength, full.fileLength - 1]) {
    await file.truncate(length)
    await t.rejects(verifySegment(disk, path, full), { name: 'StorageCorruptionError' })
    await file.write([whole], 0)
  }
  await verifySegment(disk, path, full)
  const next = segments.summaries()[1]!
  await t.rejects(verifySegment(disk, path, { ...next, segment: full.segment, fileLength: full.fileLength }))
  await segments.close()
})

t.test('segment summaries are the same after a restart, unless a footer is corrupt', async t => {
  const disk = newDisk()
  const segments = await openEmpty(disk)
  const model = new Model()
  for (let i = 0; i < 40; i++) model.append(segments, [300, 0, 50])
  const at = await checkpoint(segments)
  const before = segments.summaries()
  t.ok(before.length > 3)
  await segments.close()
  const reopened = await reopen(disk, at)
  t.same(reopened.summaries(), before)
  t.ok(reopened.summaries().every((summary, i) => isSameSegment(summary, before[i]!)))
  await reopened.close()
  disk.flipBit(fileOf(before[1]!.segment), before[1]!.fileLength - 3, 1)
  const corrupt = await reopen(disk, at)
  t.equal(corrupt.summaries().length, before.length - 1)
  await corrupt.close()
})

t.test(
  'each token has the time of its transaction, in memory, across blocks and after a restart',
  async t => {
    const disk = newDisk()
    const model = new Model()
    const options = { segmentBytesMax: 8 * BLOCK_BYTES }
    const shapes = [[0], [10, 0, 10], [BLOCK_BYTES], Array<number>(9).fill(BLOCK_BYTES / 4), [100]]
    let segments = await openEmpty(disk, options)
    for (let i = 0; i < 40; i++) model.append(segments, shapes[i % shapes.length]!)
    const expected = model.records.flatMap(({ count, storedAtMs }) => Array<number>(count).fill(storedAtMs))
    for (const stage of ['unwritten', 'reopened', 'reopened with an empty active segment']) {
      t.strictSame(await Promise.all(expected.map((_, token) => segments.storedAt(token))), expected, stage)
      await segments.loadLastStoredAt()
      t.equal(segments.lastStoredAtMs, expected.at(-1))
      if (stage === 'reopened') segments.seal()
      const at = await checkpoint(segments)
      await segments.close()
      segments = await reopen(disk, at, options)
    }
  }
)
