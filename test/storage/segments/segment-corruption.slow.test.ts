import t from 'tap'
import { RECORD_HEADER_BYTES } from '../../../src/storage/segments/format/record-header.js'
import { TRAILER_BYTES } from '../../../src/storage/segments/format/segment-footer.js'
import type { SegmentCheckpoint } from '../../../src/storage/segments/types.js'
import { StorageCorruptionError } from '../../../src/storage/storage-errors.js'
import {
  checkpoint,
  contentOf,
  FRAME,
  fileOf,
  framePositions,
  MIB,
  newDisk,
  openEmpty,
  reopen
} from './stores.js'
import { firstDifference, Model, readFrom } from './transactions.js'

const IS_FULL = process.env.CI_FULL === '1'

t.test(
  'corruption below the checkpoint fails recovery with a clear error, and the files stay unchanged',
  async t => {
    const disk = newDisk()
    const segments = await openEmpty(disk, { segmentBytesMax: MIB })
    const model = new Model()
    for (let i = 0; i < 4; i++) model.append(segments, [30, 0, 600])
    const at = await checkpoint(segments)
    await segments.close()
    const path = fileOf(0)
    const refused = async (label: string) => {
      const before = disk.contentOf(path)
      const error: unknown = await reopen(disk, at).then(
        () => undefined,
        error => error
      )
      if (!(error instanceof StorageCorruptionError)) t.fail(`${label}: ${error}`)
      else if (!/00000000000000000000\.events is corrupt at byte \d+: .+ backup/.test(error.message))
        t.fail(error.message)
      if (!disk.contentOf(path).equals(before)) t.fail(`${label}: the file was changed`)
    }
    for (let offset = 0; offset < at.length; offset += 3) {
      disk.flipBit(path, offset, offset % 8)
      await refused(`bit at byte ${offset}`)
      disk.flipBit(path, offset, offset % 8)
    }
    const whole = disk.contentOf(path)
    for (let offset = 0; offset < at.length; offset += 97) {
      const length = Math.min(512, at.length - offset)
      disk.zero(path, offset, length)
      await refused(`zeros at byte ${offset}`)
      const file = await disk.open(path, 'write')
      await file.write([whole], 0)
      await file.truncate(offset)
      await refused(`a file of ${offset} bytes`)
      await file.write([whole], 0)
    }
    const other = { ...at, nextToken: at.nextToken + 1 }
    await t.rejects(reopen(disk, other), {
      name: 'StorageCorruptionError',
      message: /end before token 12, but the checkpoint expects 13/
    })
    await t.rejects(reopen(disk, { ...at, recordsCrc: at.recordsCrc! ^ 1 }), {
      name: 'StorageCorruptionError',
      message: /its records do not match the checkpoint/
    })
    await disk.remove(path)
    await t.rejects(reopen(disk, at), { name: 'StorageCorruptionError', message: /the file is missing/ })
  }
)

t.test(
  'corruption in a sealed segment fails its readers, never returns wrong data, and does not affect other segments',
  async t => {
    const disk = newDisk()
    const segments = await openEmpty(disk)
    const model = new Model()
    for (let i = 0; i < 24; i++) model.append(segments, [300, 0, 50])
    const at = await checkpoint(segments)
    const sealed = segments.sealed()
    await segments.close()
    t.ok(sealed.length >= 2)
    const second = sealed[1]!
    const path = fileOf(second.segment)
    const { positions, events } = contentOf(model, second.segment)
    const dataLength = model.locations.findIndex(each => each.segment > second.segment)
    const dataEnd = framePositions(model, dataLength - 1).at(-1)! + FRAME + 50
    // The records have the same layout, so the short form only samples those between the first one and the footer.
    const isSampled = (offset: number) => !IS_FULL && offset > positions[3]! && offset < dataEnd
    for (let offset = 0; offset < second.length; offset++) {
      if (isSampled(offset) && offset % 7 !== 0) continue
      disk.flipBit(path, offset, offset % 8)
      const corruptStore = await reopen(disk, at)
      const expected = { name: 'StorageCorruptionError', message: new RegExp(`${path} is corrupt`) }
      const reading = readFrom(corruptStore, second.segment)
      if (await failsWithCorruption(reading, expected.message)) {
        if (offset < dataEnd || offset >= second.length - TRAILER_BYTES) {
          if (
            !(await failsWithCorruption(
              corruptStore.scan(second.segment, () => {}),
              expected.message
            ))
          )
            t.fail(`scan, byte ${offset}`)
        }
      } else t.fail(`cursor, byte ${offset}`)
      const others = await readFrom(corruptStore, second.lastToken + 1)
      if (firstDifference(others, model.events.slice(second.lastToken + 1)) >= 0)
        t.fail(`others, byte ${offset}`)
      for (const [i, position] of positions.entries()) {
        const found = await Promise.resolve(corruptStore.eventsAt(second.segment, positions, i, i + 1)).catch(
          error => error
        )
        const end = position + FRAME + events[i]!.length
        if (offset >= position && offset < end) {
          if (!(found instanceof StorageCorruptionError)) t.fail(`event ${i}, byte ${offset}`)
        } else if (!(Array.isArray(found) && found[0].equals(events[i])))
          t.fail(`event ${i}, byte ${offset}: ${found}`)
      }
      await corruptStore.close()
      disk.flipBit(path, offset, offset % 8)
    }
    await disk.remove(path)
    const expected = { name: 'StorageCorruptionError', message: /a file is missing or misnamed/ }
    await t.rejects(reopen(disk, at), expected, 'a missing file is reported at startup')
  }
)

async function failsWithCorruption(reading: Promise<unknown>, message: RegExp): Promise<boolean> {
  return reading.then(
    () => false,
    error => error instanceof StorageCorruptionError && message.test(error.message)
  )
}

t.test('events that were swapped within their transaction are detected', async t => {
  for (const sealed of [false, true]) {
    const disk = newDisk()
    const segments = await openEmpty(disk)
    const model = new Model()
    model.append(segments, [700, 700, 700])
    if (sealed) for (let i = 0; i < 3; i++) model.append(segments, [3000])
    const at = await checkpoint(segments)
    await segments.close()
    const file = await disk.open(fileOf(0), 'write')
    const frames = model.records[0]!.events
    const swapped = [frames.subarray(708, 1416), frames.subarray(0, 708)]
    await file.write(swapped, RECORD_HEADER_BYTES)
    if (!sealed) await t.rejects(reopen(disk, at), /do not match its header/)
    else {
      const reopened = await reopen(disk, at)
      await t.rejects(readFrom(reopened, 0), /do not match its header/)
      await t.rejects(
        reopened.scan(0, () => {}),
        /do not match its header/
      )
    }
  }
})

t.test('a valid record from another history is detected, because it does not match the footer', async t => {
  const disks = [newDisk(), newDisk()]
  const checkpoints: SegmentCheckpoint[] = []
  for (const [i, disk] of disks.entries()) {
    const segments = await openEmpty(disk)
    const model = new Model()
    const first = model.transaction([500])
    segments.append({ ...first, logTerm: first.logTerm + i })
    for (let n = 0; n < 3; n++) model.append(segments, [3000])
    checkpoints.push(await checkpoint(segments))
    await segments.close()
  }
  const file = await disks[0]!.open(fileOf(0), 'write')
  await file.write([disks[1]!.contentOf(fileOf(0)).subarray(0, RECORD_HEADER_BYTES + FRAME + 500)], 0)
  const reopened = await reopen(disks[0]!, checkpoints[0]!)
  const scanning = reopened.scan(0, () => {})
  await t.rejects(scanning, {
    name: 'StorageCorruptionError',
    message: /its footer does not match its records/
  })
})

t.test('reading at a position where no event starts fails', async t => {
  const segments = await openEmpty(newDisk(), { segmentBytesMax: MIB })
  const model = new Model()
  for (let i = 0; i < 500; i++) model.append(segments, [700])
  await segments.flush()
  for (const position of [
    0,
    3,
    framePositions(model, 2)[0]! + 1,
    framePositions(model, 499)[0]! + 1,
    900_000
  ]) {
    await t.rejects(async () => segments.eventsAt(0, [position], 0, 1), StorageCorruptionError, `${position}`)
  }
})

t.test(
  'the error for an unsupported record format says that a newer version may have written it',
  async t => {
    const disk = newDisk()
    const segments = await openEmpty(disk)
    new Model().append(segments, [5])
    const at = await checkpoint(segments)
    await segments.close()
    const file = await disk.open(fileOf(0), 'write')
    await file.write([Buffer.from([9])], 1)
    await t.rejects(reopen(disk, at), /has format 9, so a newer version may have written it/)
  }
)
