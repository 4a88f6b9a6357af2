import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import {
  DiskReader,
  POOL_READS,
  threadDiskBytes
} from '../../../../plugins/eventstore/read-workers/disk-reader.js'
import { Semaphore } from '../../../../src/kernel/index.js'

/** Returns a function that reads once on a disk with the given latency, and reports whether that read was a blocking one. */
function disk(readBytes = (target: Buffer) => target.length, diskBytes?: () => number | undefined) {
  let nowMs = 0
  let latencyMs = 0
  const reader = new DiskReader({
    readBlocking(_descriptor, target) {
      nowMs += latencyMs
      return readBytes(target)
    },
    readInPool: async (_descriptor, target) => readBytes(target),
    nowMs: () => nowMs,
    diskBytes: diskBytes ?? (() => nowMs)
  })
  return (ms: number, bytes = 4096) => {
    latencyMs = ms
    return reader.read(3, Buffer.alloc(bytes), 0, new Semaphore(1))
  }
}

const blockingReads = (count: number, read: (i: number) => unknown) =>
  Array.from({ length: count }, (_, i) => read(i)).filter(result => result === undefined).length

t.test('reads from the page cache block, even if they are large or one of them is preempted', async t => {
  const read = disk()
  t.equal(
    blockingReads(1000, i => read(i % 100 === 0 ? 20 : 0.003)),
    1000
  )
  t.equal(
    blockingReads(100, () => read(0.2, 256 * 1024)),
    100
  )
})

t.test('slow reads move to the thread pool, and block again once they are fast', async t => {
  const read = disk()
  t.equal(
    blockingReads(3 + POOL_READS, () => read(5)),
    3
  )
  t.equal(
    blockingReads(1 + POOL_READS, () => read(5)),
    1,
    'one read finds out that the disk is still slow'
  )
  t.equal(
    blockingReads(100, () => read(0.003)),
    100
  )
})

t.test('a busy processor is not mistaken for a slow disk, unless the system has no counter', async t => {
  const slowReads = (diskBytes: number | undefined) => {
    const read = disk(undefined, () => diskBytes)
    return blockingReads(100, () => read(5))
  }
  t.same([slowReads(0), slowReads(4096), slowReads(undefined)], [100, 100, 3])
})

t.test("the counter includes only this thread's reads from the disk", async t => {
  const path = join(t.testdir(), 'file')
  writeFileSync(path, Buffer.alloc(64 * 1024), { flush: true })
  const dropFromPageCache = () => spawnSync('dd', [`if=${path}`, 'iflag=nocache', 'count=0'])
  const counts = async (read: () => unknown) => {
    const before = threadDiskBytes()
    await read()
    return threadDiskBytes() !== before
  }
  dropFromPageCache()
  const blocksBefore = process.resourceUsage().fsRead
  const inPool = await counts(() => readFile(path))
  if (process.platform !== 'linux' || process.resourceUsage().fsRead === blocksBefore)
    return t.pass('this file system has no disk', { skip: true })
  const cached = await counts(() => readFileSync(path))
  dropFromPageCache()
  const uncached = await counts(() => readFileSync(path))
  t.same({ inPool, cached, uncached }, { inPool: false, cached: false, uncached: true })
})

t.test('a short read fails', async t => {
  t.throws(() => disk(() => 1)(0), /short read/)
  let isShort = false
  const read = disk(target => (isShort ? 1 : target.length))
  blockingReads(3, () => read(5))
  isShort = true
  await t.rejects(Promise.resolve(read(5)), /short read/)
})
