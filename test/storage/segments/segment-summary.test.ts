import t from 'tap'
import { isSameSegment, verifySegment } from '../../../src/storage/segments/segment-summary.js'
import { checkpoint, fileOf, newDisk, openEmpty, reopen } from './stores.js'
import { Model } from './transactions.js'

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
