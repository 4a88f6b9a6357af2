import { rejects } from 'node:assert'
import { crc32 } from 'node:zlib'
import * as fc from 'fast-check'
import t from 'tap'
import { type FileSystem, type OpenFile, StorageFullError } from '../../../src/storage/index.js'
import { BlockWriter, encodedBytesMax } from '../../../src/storage/journal/block-format.js'
import { JournalBlockReader } from '../../../src/storage/journal/block-reader.js'
import { EntryRunList } from '../../../src/storage/journal/entry-run-list.js'
import { RECORD_SERIAL_OFFSET } from '../../../src/storage/journal/record-format.js'
import { reseedCrc32 } from '../../../src/storage/journal/reseed-crc32.js'
import { SyncPolicy } from '../../../src/storage/journal/sync-policy.js'
import { TailCache } from '../../../src/storage/journal/tail-cache.js'
import { FaultyFileSystem, SeededRandom } from '../../../src/storage/testing.js'
import {
  entries,
  entry,
  fileName,
  groupAppend,
  journalOn,
  NO_CHECKPOINTS,
  readAllEntries
} from './fixture.js'

t.test('a run list matches a plain array after arbitrary truncations at both ends', async t => {
  const step = fc.oneof(
    fc.record({ kind: fc.constant('push' as const), count: fc.integer({ min: 1, max: 5 }) }),
    fc.record({ kind: fc.constant('dropFrom' as const), back: fc.nat(12) }),
    fc.record({ kind: fc.constant('dropThrough' as const), ahead: fc.nat(12) })
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), steps => {
      const list = new EntryRunList()
      let model: { first: number; count: number; position: number; length: number }[] = []
      let next = 1
      let position = 0
      for (const each of steps) {
        if (each.kind === 'push') {
          const length = each.count * 7
          list.push(next, each.count, { serial: 3, position, length })
          model.push({ first: next, count: each.count, position, length })
          next += each.count
          position += length
        } else if (each.kind === 'dropFrom') {
          next = Math.max(1, next - each.back)
          list.dropFrom(next)
          model = model
            .filter(run => run.first < next)
            .map(run => ({ ...run, count: Math.min(run.count, next - run.first) }))
        } else {
          const through = (model[0]?.first ?? next) + each.ahead - 1
          list.dropThrough(through)
          model = model.filter(run => run.first + run.count - 1 > through)
        }
        if (list.size !== model.length) return false
        if (list.bytes !== model.reduce((sum, run) => sum + run.length, 0)) return false
        if (list.oldest?.firstIndex !== model[0]?.first) return false
        for (let index = next - 15; index < next + 2; index++) {
          const expected = model.find(run => index >= run.first && index < run.first + run.count)
          const found = list.find(index)
          if (found?.position !== expected?.position || found?.count !== expected?.count) return false
        }
      }
      return true
    })
  )
  t.pass()
})

t.test('the ring buffer returns the newest writes exactly as they were written to disk', async t => {
  fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 900 }), { maxLength: 200 }), lengths => {
      const ring = new TailCache(2000)
      const written: { position: number; length: number; record: Buffer }[] = []
      let position = 0
      for (const length of lengths) {
        const record = Buffer.alloc(length, written.length & 0xff)
        // Sometimes the disk rejects a write that already has its space in the ring. The next write reuses that space.
        for (const isRefused of length % 5 === 0 ? [true, false] : [false]) {
          const writer = new BlockWriter(1, position, ring.reserve(encodedBytesMax(length)))
          const { end } = writer.record(isRefused ? Buffer.alloc(length, 0xee) : record)
          if (isRefused) continue
          ring.commit(1, position, writer.bytes)
          written.push({ position, length: end - position, record })
          position = end
        }
      }
      const found = written.map(each => ring.find({ serial: 1, firstIndex: 1, count: 1, ...each }))
      const isNewest = found.lastIndexOf(undefined) < Math.max(1, found.length - 1)
      return isNewest && found.every((each, i) => each === undefined || each.equals(written[i]!.record))
    })
  )
  t.equal(new TailCache(2000).reserve(3000).length, 3000, 'a large write gets its own buffer')
})

t.test('the newest entries are read from memory, and older ones from disk', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const journal = journalOn(fs.attach(), { fileBytes: 1024 * 1024, tailBytesMax: 10_000 })
  await journal.open(NO_CHECKPOINTS)
  for (let i = 1; i <= 20; i++) await journal.append([groupAppend(1, [entry(i, 1, 3000)])])
  let reads = 0
  fs.injectFault(operation => {
    if (operation === 'read') reads++
    return undefined
  })
  t.same(await journal.entries(1, 19, 20, 1e6), entries(19, 20, 1, 3000))
  t.equal(reads, 0)
  t.same(await journal.entries(1, 1, 20, 1e6), entries(1, 20, 1, 3000))
  t.ok(reads > 10)
  await journal.close()
})

t.test('reading an entry that is corrupt on disk fails', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const journal = journalOn(fs.attach(), { tailBytesMax: 0 })
  await journal.open(NO_CHECKPOINTS)
  await journal.append([groupAppend(1, [entry(1, 1, 1000)])])
  fs.flipBit(fileName(1), 500, 3)
  await t.rejects(readAllEntries(journal, 1), {
    name: 'StorageCorruptionError',
    message: /group 1 is corrupt.*0000000001/
  })
  await journal.close()
})

t.test('closing a fully checkpointed journal leaves one file with an end marker', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const journal = journalOn(fs.attach(), { fileBytes: 1024 * 1024 })
  await journal.open(NO_CHECKPOINTS)
  await journal.append([groupAppend(1, [entry(1)]), groupAppend(2, [entry(1)]), groupAppend(3, [entry(1)])])
  await journal.close()
  const next = journalOn(fs.attach(), { fileBytes: 1024 * 1024 })
  await next.open(NO_CHECKPOINTS)
  await next.append([groupAppend(1, [entry(2)]), groupAppend(2, [entry(2)]), groupAppend(3, [entry(2)])])
  // The journal is idle, so it checks its files only because of these calls.
  await new Promise(resolve => setImmediate(resolve))
  for (const group of [1, 2, 3]) next.dropPrefix(group, { index: 2, term: 1 })
  await next.close()
  t.notOk(fs.paths.includes(fileName(1)), 'the file that no group needs is removed')
  const file = await fs.open(fileName(2), 'read')
  const bytes = Buffer.alloc(await file.size())
  await file.read(bytes, 0)
  const reader = new JournalBlockReader(2, bytes)
  let found = reader.read(0)
  while (found.kind === 'record') found = reader.read(found.end)
  t.equal(found.kind, 'endOfFile', 'the next startup does not have to search for later records')
})

t.test('a search finds the next record after a position, wherever it starts in a block', t => {
  fc.assert(
    fc.property(fc.array(fc.integer({ min: 17, max: 9000 }), { minLength: 1, maxLength: 30 }), lengths => {
      const serial = 7
      const writer = new BlockWriter(serial, 0, Buffer.alloc(lengths.length * encodedBytesMax(9000)))
      const positions = lengths.map(length => {
        const record = Buffer.alloc(length, 1)
        record.writeUInt32BE(serial, RECORD_SERIAL_OFFSET)
        return writer.record(record).position
      })
      const reader = new JournalBlockReader(serial, writer.bytes)
      return positions.every((position, i) => reader.findAfter(position)?.position === positions[i + 1])
    })
  )
  t.end()
})

t.test('a file is not recycled while it is being read', async t => {
  const disk = new FaultyFileSystem({ seed: 1 })
  const gate: { open?: () => void } = {}
  const slow = new Promise<void>(resolve => {
    gate.open = resolve
  })
  let isSlow = false
  const closed: string[] = []
  const watched = (file: OpenFile): OpenFile => ({
    ...file,
    read: async (target, position) => {
      if (isSlow) await slow
      if (closed.includes(file.path)) throw new Error(`${file.path} is closed`)
      return file.read(target, position)
    },
    close: async () => void closed.push(file.path)
  })
  const fs: FileSystem = {
    ...disk.attach(),
    open: async (path, mode) => watched(await disk.open(path, mode))
  }
  const journal = journalOn(fs, { tailBytesMax: 0 })
  await journal.open(NO_CHECKPOINTS)
  for (let i = 1; i <= 3; i++) await journal.append([groupAppend(1, [entry(i, 1, 4000)])])
  isSlow = true
  const reading = journal.entries(1, 1, 1, 1e6)
  for (let i = 4; i <= 60; i++) {
    await journal.append([groupAppend(1, [entry(i, 1, 4000)])])
    journal.dropPrefix(1, { index: i, term: 1 })
  }
  await journal.append([groupAppend(1, [entry(61)])])
  t.ok(disk.paths.includes(fileName(1)), 'the file still exists during the read')
  gate.open?.()
  t.same(await reading, [entry(1, 1, 4000)])
  isSlow = false
  await journal.append([groupAppend(1, [entry(62)])])
  await journal.append([groupAppend(1, [entry(63)])])
  await journal.close()
  t.notOk(disk.paths.includes(fileName(1)), 'the file is removed after the read')
})

t.test(
  'an idle startup writes only the reserve, and the next file is preallocated before it is needed',
  async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const journal = journalOn(fs.attach(), { fileBytes: 4 * 1024 * 1024, reserveBytes: 1000 })
    await journal.open(NO_CHECKPOINTS)
    t.same(fs.paths, ['/log/reserve'])
    for (let i = 1; i <= 40; i++) await journal.append([groupAppend(1, [entry(i, 1, 20_000)])])
    t.ok(fs.paths.some(path => path.startsWith('/log/spare.')))
    for (let i = 41; i <= 60; i++) await journal.append([groupAppend(1, [entry(i, 1, 20_000)])])
    await journal.close()
    t.equal(fs.contentOf(fileName(2)).length, 4 * 1024 * 1024, 'the second file was preallocated')
    const operations = fs.operations
    const again = journalOn(fs.attach(), { fileBytes: 4 * 1024 * 1024, reserveBytes: 1000 })
    await again.open(NO_CHECKPOINTS)
    t.ok(fs.operations - operations <= 2, 'the reserve is not rewritten')
    await again.close()
  }
)

t.test('an append that needs a new file is rejected on a full disk, and no data is lost', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const fatal: unknown[] = []
  const journal = journalOn(fs.attach(), { reserveBytes: 10_000, onFatal: error => void fatal.push(error) })
  await journal.open(NO_CHECKPOINTS)
  const refuse = (...names: string[]) =>
    fs.injectFault((operation, path) =>
      operation === 'open' && names.some(name => path.startsWith(name))
        ? new StorageFullError('full')
        : undefined
    )
  refuse('/log/spare')
  for (let i = 1; i <= 7; i++) await journal.append([groupAppend(1, [entry(i, 1, 4000)])])
  refuse('/log/spare', fileName(2))
  await rejects(journal.append([groupAppend(1, [entry(8, 1, 30_000)])]), StorageFullError)
  await rejects(journal.append([groupAppend(1, [entry(8, 1, 30_000)])]), StorageFullError)
  fs.injectFault(undefined)
  for (let attempt = 0; attempt < 10; attempt++) {
    await new Promise(resolve => setImmediate(resolve))
    const isTaken = await journal.append([groupAppend(1, [entry(8, 1, 30_000)])]).then(
      () => true,
      () => false
    )
    if (isTaken) break
  }
  t.equal(journal.lastIndex(1), 8)
  t.same(fatal, [])
  await journal.close()
  const again = journalOn(fs.attach())
  t.match(await again.open(NO_CHECKPOINTS), [{ group: 1, lastIndex: 8, corruption: undefined }])
  await again.close()
})

t.test('an append that was rejected on a full disk does not reappear after a power failure', async t => {
  for (let seed = 1; seed <= 40; seed++) {
    const disk = new FaultyFileSystem({ seed })
    let isFull = false
    // Half of a write reaches the file before the disk reports that it is full.
    const filling = (file: OpenFile): OpenFile => ({
      ...file,
      writeNow: (buffers, position) => {
        const bytes = Buffer.concat(buffers)
        file.writeNow([isFull ? bytes.subarray(0, bytes.length / 2) : bytes], position)
        if (isFull) throw new StorageFullError('full')
      }
    })
    const fs: FileSystem = {
      ...disk.attach(),
      open: async (path, mode) => filling(await disk.open(path, mode))
    }
    const journal = journalOn(fs)
    await journal.open(NO_CHECKPOINTS)
    await journal.append([groupAppend(1, [entry(1, 1, 5000)])])
    const { length } = disk.contentOf(fileName(1))
    isFull = true
    // The first half of the bytes contains the entire record of group 1.
    await rejects(
      journal.append([groupAppend(1, [entry(2, 1, 500)]), groupAppend(2, [entry(1, 1, 5000)])]),
      StorageFullError
    )
    t.equal(disk.contentOf(fileName(1)).length, length, 'the incomplete write is removed')
    disk.crash()
    const again = journalOn(disk.attach())
    t.match(await again.open(NO_CHECKPOINTS), [{ group: 1, lastIndex: 1, corruption: undefined }])
    t.equal(again.lastIndex(2), 0)
    await again.close()
  }
})

t.test(
  'a file that was not preallocated grows in large steps, so that few fsyncs persist a new length',
  async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const journal = journalOn(fs.attach(), { fileBytes: 1024 * 1024, fillBytes: 10_000 })
    await journal.open(NO_CHECKPOINTS)
    const lengths = new Set<number>()
    for (let i = 1; i <= 200; i++) {
      await journal.append([groupAppend(1, [entry(i, 1, 200)])])
      lengths.add(fs.contentOf(fileName(1)).length)
    }
    t.ok(lengths.size <= 8, `${lengths.size} lengths`)
    fs.spaceBytes = fs.contentOf(fileName(1)).length
    for (let i = 201; i <= 205; i++) await journal.append([groupAppend(1, [entry(i, 1, 200)])])
    fs.crash()
    const again = journalOn(fs.attach())
    fs.spaceBytes = 1e9
    t.match(await again.open(NO_CHECKPOINTS), [{ lastIndex: 205, corruption: undefined }])
    await again.close()
  }
)

t.test('a failed directory fsync stops the journal', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const fatal: unknown[] = []
  const journal = journalOn(fs.attach(), { onFatal: error => void fatal.push(error) })
  await journal.open(NO_CHECKPOINTS)
  fs.injectFault(operation => (operation === 'syncDirectory' ? new Error('EIO') : undefined))
  await t.rejects(journal.append([groupAppend(1, [entry(1)])]), { message: 'EIO' })
  fs.injectFault(undefined)
  await t.rejects(journal.append([groupAppend(1, [entry(1)])]), { message: 'EIO' })
  t.equal(fatal.length, 1)
})

t.test('a batch for 500 groups needs only one fsync', async t => {
  const journal = journalOn(new FaultyFileSystem({ seed: 1 }).attach(), { fileBytes: 1024 * 1024 })
  await journal.open(NO_CHECKPOINTS)
  await journal.append(entries(1, 500).map(({ index }) => groupAppend(index, [entry(1)])))
  t.match(journal.stats, { syncs: 1, batches: 1, queuedBytes: 0 })
  t.ok(journal.stats.liveBytes > 500 * 20)
  await journal.close()
})

t.test('group commit splits the queued batches at the size limit', async t => {
  const journal = journalOn(new FaultyFileSystem({ seed: 1 }), { batchBytesMax: 2500 })
  await journal.open(NO_CHECKPOINTS)
  await Promise.all(
    [1, 2, 3, 4, 5, 6, 7].map(index => journal.append([groupAppend(1, [entry(index, 1, 1000)])]))
  )
  t.match(journal.stats, { batches: 7, syncs: 4 }, 'the first batch alone, and then two at a time')
  await journal.close()
})

t.test('a failure to roll back a write on a full disk is fatal', async t => {
  const disk = new FaultyFileSystem({ seed: 1 })
  const fatal: unknown[] = []
  const journal = journalOn(disk, { onFatal: error => fatal.push(error) })
  await journal.open(NO_CHECKPOINTS)
  await journal.append([groupAppend(1, [entry(1)])])
  const failure = new Error('cannot truncate')
  const faults: Record<string, Error> = { write: new StorageFullError('full'), truncate: failure }
  disk.injectFault(operation => faults[operation])
  await t.rejects(journal.append([groupAppend(1, [entry(2)])]), failure)
  disk.injectFault(undefined)
  await t.rejects(journal.append([groupAppend(1, [entry(2)])]), failure)
  await t.rejects(journal.beginErasure(), failure)
  t.same(fatal, [failure])
  await journal.close()
})

t.test('a run list grows when relocations split its runs', async t => {
  const list = new EntryRunList()
  list.push(1, 100, { serial: 1, position: 0, length: 10 })
  for (let index = 2; index <= 100; index += 2)
    list.replace(index, 1, { serial: 2, position: index, length: 1 })
  const indexes = Array.from({ length: 100 }, (_, i) => i + 1)
  t.same(
    indexes.map(index => list.find(index)?.position),
    indexes.map(index => (index % 2 === 0 ? index : 0))
  )
})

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

t.test('a reseeded checksum equals the checksum with that seed', async t => {
  const random = new SeededRandom(1)
  const bytes = Buffer.from(Array.from({ length: 70_000 }, () => random.below(256)))
  const lengths = [
    1,
    2,
    255,
    256,
    32_761,
    65_536,
    ...Array.from({ length: 200 }, () => 1 + random.below(70_000))
  ]
  const wrong = lengths.filter(length => {
    const [oldSeed, newSeed] = [random.below(2 ** 32), random.below(2 ** 32)]
    const slice = bytes.subarray(0, length)
    return reseedCrc32(crc32(slice, oldSeed), length, oldSeed, newSeed) !== crc32(slice, newSeed)
  })
  t.same(wrong, [])
})
