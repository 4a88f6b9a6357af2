import t from 'tap'
import { EventDeletedError, StorageIoError, UnreadableSegmentError } from '../../../src/storage/index.js'
import { RECORD_HEADER_BYTES } from '../../../src/storage/segments/format/record-header.js'
import { checkpoint, fileOf, newDisk, openEmpty, reopen } from './stores.js'
import { DIRECTORY, Model, readFrom } from './transactions.js'

const EVENT_BYTES = 1000
const RECORD_BYTES = RECORD_HEADER_BYTES + 8 + EVENT_BYTES

/** Creates the sealed segments 0 and 3 and the active segment 6, with three records each. */
async function filled() {
  const disk = newDisk()
  const model = new Model()
  const segments = await openEmpty(disk, { tailBytesMax: 0 })
  for (let i = 0; i < 9; i++) model.append(segments, [EVENT_BYTES])
  return { disk, segments, at: await checkpoint(segments) }
}

function ioError(): StorageIoError {
  return new StorageIoError('I/O error', { cause: { code: 'EIO' } })
}

t.test('a file that is truncated while it is open is reported as corrupt', async t => {
  const { disk, segments } = await filled()
  await segments.eventsAt(0, [RECORD_HEADER_BYTES], 0, 1)
  await (await disk.open(fileOf(0), 'write')).truncate(100)
  const truncated = { message: /corrupt at byte 100: the file is truncated/ }
  await t.rejects(async () => segments.eventsAt(0, [RECORD_HEADER_BYTES], 0, 1), truncated)
  await t.rejects(
    segments.scan(0, () => {}),
    truncated
  )
})

t.test(
  'a scan continues in the new version of a file that is replaced, and visits each record once',
  async t => {
    const { segments } = await filled()
    const rewrite = { version: 1, path: `${DIRECTORY}/next`, replacements: async () => new Map() }
    const replace = await segments.versions.rewrite(0, rewrite)
    const visited: number[] = []
    let replacing: Promise<void> | undefined
    await segments.scan(0, ({ firstToken }) => {
      visited.push(firstToken)
      replacing ??= replace()
    })
    await replacing
    t.same(visited, [0, 1, 2])
  }
)

t.test('an unreadable sector in the active segment makes recovery request a repair', async t => {
  const { disk, segments, at } = await filled()
  await segments.close()
  let failure: Error = ioError()
  disk.injectFault((operation, path) => (operation === 'read' && path === fileOf(6) ? failure : undefined))
  const error = await reopen(disk, at).catch((error: unknown) => error)
  t.type(error, UnreadableSegmentError)
  t.match(error, { message: /the disk cannot read it/, expected: { segment: 6, nextToken: 9 } })
  failure = new Error('out of memory')
  t.equal(await reopen(disk, at).catch((error: unknown) => error), failure, 'other errors are not corruption')
})

t.test('an intact record in the wrong position is detected by readers, scans and rewrites', async t => {
  const { disk, segments, at } = await filled()
  await segments.close()
  disk.misdirect(fileOf(0), { from: 0, to: RECORD_BYTES, length: RECORD_BYTES })
  const reopened = await reopen(disk, at)
  const misplaced = { message: /a record starts with token 0 instead of 1/ }
  await t.rejects(readFrom(reopened, 0), misplaced)
  await t.rejects(
    reopened.scan(0, () => {}),
    misplaced
  )
  const rewrite = { version: 1, path: `${DIRECTORY}/next`, replacements: async () => new Map() }
  await t.rejects(reopened.versions.rewrite(0, rewrite), /its footer does not match its records/)
})

t.test('a rewrite does not give a new checksum to events from another record', async t => {
  const { disk, segments } = await filled()
  const frame = { from: RECORD_HEADER_BYTES, to: RECORD_BYTES + RECORD_HEADER_BYTES, length: 8 + EVENT_BYTES }
  disk.misdirect(fileOf(0), frame)
  const rewrite = { version: 1, path: `${DIRECTORY}/next`, replacements: async () => new Map() }
  await t.rejects(segments.versions.rewrite(0, rewrite), /record with token 1 do not match its header/)
})

for (const isPartial of [false, true]) {
  t.test(
    `a failed fsync in a ${isPartial ? 'partial' : 'full'} repair of the active segment stops all writes`,
    async t => {
      const [{ disk, segments }, other] = [await filled(), await filled()]
      disk.flipBit(fileOf(6), 100, 0)
      if (isPartial) for (const one of [disk, other.disk]) one.flipBit(fileOf(6), RECORD_BYTES + 100, 0)
      await segments.integrity.check(6)
      disk.injectFault((operation, path) =>
        operation === 'sync' && path === fileOf(6) ? ioError() : undefined
      )
      await t.rejects(
        segments.integrity.repair(6, [other.segments.integrity.source], async () => []),
        StorageIoError
      )
      t.type(segments.failure, StorageIoError)
    }
  )
}

t.test('recovery ignores, but keeps, a file that starts inside a segment of the manifest', async t => {
  const { disk, segments, at } = await filled()
  const manifest = segments.summaries().slice(0, -1)
  await segments.close()
  disk.put(fileOf(1), disk.contentOf(fileOf(3)))
  t.equal((await readFrom(await reopen(disk, at, { manifest }), 0)).length, 9)
  t.ok(disk.paths.includes(fileOf(1)))
})

t.test('a cursor that retention overtakes fails instead of skipping events', async t => {
  const { disk, segments, at } = await filled()
  await segments.close()
  const reopened = await reopen(disk, at)
  const cursor = reopened.cursor(1)
  reopened.retention.deleteBefore(3)
  await reopened.retention.removeBefore(3)
  await t.rejects(async () => cursor.next(10, 10_000), new EventDeletedError(1, 3))
})

t.test("a repair without a quarantine refuses to overwrite another history's events", async t => {
  const [{ disk, segments }, other] = [await filled(), await filled()]
  const foreignDisk = newDisk()
  const foreign = await openEmpty(foreignDisk)
  foreign.append({ ...new Model().transaction([10]), logTerm: 9 })
  foreign.seal()
  await checkpoint(foreign)
  disk.put(fileOf(0), foreignDisk.contentOf(fileOf(0)))
  await segments.integrity.check(0)
  await t.rejects(
    segments.integrity.repair(0, [other.segments.integrity.source], async () => []),
    /Refusing to overwrite/
  )
  t.same(disk.contentOf(fileOf(0)), foreignDisk.contentOf(fileOf(0)))
})

t.test('a rewritten segment is not installed over one that has been replaced in the meantime', async t => {
  const { segments } = await filled()
  const rewrite = (version: number) =>
    segments.versions.rewrite(0, {
      version,
      path: `${DIRECTORY}/next-${version}`,
      replacements: async () => new Map()
    })
  const [installOlder, installNewer] = [await rewrite(1), await rewrite(2)]
  await installNewer()
  await t.rejects(installOlder(), /has been replaced or deleted/)
  t.equal(segments.segmentOf(0).version, 2)
})
