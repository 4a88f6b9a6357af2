import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import {
  createReadResources,
  EventSegments,
  NodeFileSystem,
  RECORD_HEADER_BYTES,
  type ReadWorkers,
  segmentFileName
} from '../../../src/storage/index.js'
import { testPool } from '../../plugins/eventstore/read-workers/test-pool.js'
import { concatTask } from '../../plugins/eventstore/read-workers/test-tasks.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'
import { Model, optionsOn } from './transactions.js'

const ENCODING = { task: concatTask, format: null }
const EVENTS = 2000
const LIMITS = { jobCountMax: 10_000, countMax: 100, bytesMax: 1 << 20 }

/** Stores events in real files, and reads them with a real worker. While `hold` is in effect, jobs wait with their files open. */
async function stored(t: Test, segmentBytesMax = 600_000, openFilesMax = 128) {
  const { pool, warmUp } = testPool(t)
  await warmUp()
  let gate = Promise.resolve()
  let held = 0
  const workers: ReadWorkers = {
    workersMax: 1,
    async run(...job) {
      held++
      await gate
      held--
      return pool.run(...job)
    }
  }
  const directory = testDirectory(t)
  const shared = createReadResources({ workers, openFilesMax })
  const options = optionsOn(new NodeFileSystem(), { directory, ...shared, segmentBytesMax, tailBytesMax: 0 })
  const segments = await EventSegments.open(options, undefined, () => {})
  t.teardown(() => segments.close())
  const model = new Model()
  for (let token = 0; token < EVENTS; token++) model.append(segments, [1000])
  await segments.sync(segments.checkpointPosition())
  const path = join(directory, segmentFileName(0, '.events'))
  return {
    pool,
    openFiles: shared.openFiles,
    segments,
    model,
    path,
    bytesOf: (tokens: readonly number[]) => Buffer.concat(tokens.map(token => model.events[token]!)),
    points(tokens: number[], bytesMax = 1 << 20) {
      const positions = tokens.map(token => model.locations[token]!.position + RECORD_HEADER_BYTES)
      return segments.jobs.points(ENCODING, { tokens, segmentTokens: tokens, positions }, bytesMax)
    },
    /** Starts a read, and returns a function that lets it continue and resolves with its result. */
    async hold<T>(read: () => T): Promise<() => Promise<Awaited<T>>> {
      let open = () => {}
      gate = new Promise(resolve => (open = resolve))
      const reading = read()
      await until('the job has its files', async () => held > 0)
      return () => {
        open()
        return Promise.resolve(reading)
      }
    }
  }
}

const range = (from: number, to: number, step = 1) =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, i) => from + step * i)

t.test('a cursor gets written blocks from the worker, and the newest events from memory', async t => {
  const { segments, bytesOf, pool } = await stored(t)
  const cursor = segments.cursor(3)
  const parts: Buffer[] = []
  let fromMemory = 0
  while (cursor.token < EVENTS) {
    const result = await cursor.nextEncoded(ENCODING, LIMITS)
    if ('events' in result) fromMemory += result.events.length
    parts.push(...('events' in result ? result.events : [result.bytes]))
  }
  t.ok(Buffer.concat(parts).equals(bytesOf(range(3, EVENTS))))
  t.ok(fromMemory > 0 && fromMemory < 130, `${fromMemory} events are in the incomplete block`)
  t.match(pool.counts, { failed: 0 })
  t.same(await segments.jobs.range(ENCODING, 10, 13), { bytes: bytesOf([10, 11, 12]), nextToken: 13 })
})

t.test(
  'one job reads positions in several segments, up to the unwritten events and the size limit',
  async t => {
    const { points, bytesOf, pool, model, segments } = await stored(t)
    model.append(segments, [1000])
    const tokens = [0, 1, 500, 700, 1300, 1800, EVENTS - 1]
    t.same(await points([...tokens, EVENTS]), { bytes: bytesOf(tokens), nextToken: EVENTS })
    t.equal(pool.counts.completed, 1)
    t.equal(points([EVENTS - 1]), undefined)
    t.same((await points(tokens, 10_000))?.bytes, bytesOf([0, 1, 500]))
    t.equal((await points(tokens, 999))?.bytes.length, 0)
  }
)

t.test('a job opens at most 16 segments, and only one while all files in the cache are in use', async t => {
  const { points, hold, openFiles } = await stored(t, 20_000, 16)
  const tokens = range(0, 1900, 19)
  const finish = await hold(() => points(tokens))
  const second = points(tokens.slice(50))
  t.equal((await finish())?.nextToken, tokens[15]! + 1)
  t.equal((await second)?.nextToken, tokens[50]! + 1)
  t.ok(openFiles.open <= 17)
})

t.test('offloading and deletion wait for a job that is reading the file', async t => {
  for (const change of ['offload', 'delete']) {
    const { segments, points, hold, bytesOf, path } = await stored(t)
    const { retention } = segments
    const [summary] = segments.summaries()
    const finish = await hold(() => points([5, 6]))
    if (change === 'delete') retention.deleteBefore(summary!.nextToken)
    const changing =
      change === 'delete'
        ? retention.removeBefore(summary!.nextToken)
        : retention.offload(summary!, { kind: 'attested', nodes: ['b'], required: 1 }, () => true)
    await until(
      'the change has begun',
      async () => retention.isOffloaded(0) || segments.sealed()[0]!.segment > 0
    )
    t.equal(points([5]), undefined)
    t.equal(statSync(path).size, summary!.fileLength)
    t.same((await finish())?.bytes, bytesOf([5, 6]))
    await changing
    t.ok((statSync(path, { throwIfNoEntry: false })?.size ?? 0) < 100)
  }
})

t.test(
  'a rewrite waits for a job, and later jobs read the new version by the original positions',
  async t => {
    const { segments, model, points, hold, bytesOf, path } = await stored(t)
    const old = readFileSync(path)
    const replacement = Buffer.from('erased')
    const replacements = async () => new Map([[5, replacement]])
    const replace = await segments.versions.rewrite(0, { version: 1, path: `${path}.new`, replacements })
    const finish = await hold(() => points([5, 6]))
    const replacing = replace()
    t.same((await finish())?.bytes, bytesOf([5, 6]))
    await replacing
    model.events[5] = replacement
    t.same((await points([4, 5, 6, 400, 900]))?.bytes, bytesOf([4, 5, 6, 400, 900]))
    t.same((await segments.jobs.range(ENCODING, 4, 7))?.bytes, bytesOf([4, 5, 6]))
    writeFileSync(path, old)
    t.equal(await segments.jobs.range(ENCODING, 4, 7), undefined, 'the old version is never served again')
    t.equal(await points([4]), undefined)
  }
)

t.test('no job reads events that a transformation has yet to rewrite', async t => {
  const { segments, points } = await stored(t)
  segments.versions.setOverlay({ mayAffect: from => from <= 5, correct: async run => [...run.events] })
  t.same([points([400]), segments.jobs.range(ENCODING, 0, 100)], [undefined, undefined])
  t.ok(await points([900]))
})

t.test('a worker never returns a corrupt event, and the cursor then reports where it is', async t => {
  const { segments, model, points, path, pool } = await stored(t)
  const content = readFileSync(path)
  content[model.locations[7]!.position + 500]! ^= 1
  writeFileSync(path, content)
  t.equal(await points([6, 7]), undefined)
  await t.rejects(
    async () => segments.cursor(0).nextEncoded(ENCODING, LIMITS),
    /0\.events is corrupt .* token 7 /
  )
  t.match(pool.counts, { completed: 0, died: 0 })
})

t.test(
  'short reads and readers near the tail do not wait for the queue of replays in their context',
  async t => {
    const { segments, points, hold } = await stored(t)
    let replayed = 0
    const replay = async () => {
      await segments.jobs.range(ENCODING, 0, 1000)
      replayed++
    }
    const follow = () => segments.jobs.range(ENCODING, segments.nextToken - 400, EVENTS)!
    // Open the segment and load its index first. Otherwise, replays would overtake the reader while it waits for the disk.
    await follow()
    const finish = await hold(() => Promise.all(Array.from({ length: 100 }, replay)))
    const reading = points(range(0, 100))!.then(() => replayed)
    const following = follow().then(() => replayed)
    await finish()
    for (const before of [await reading, await following]) t.ok(before < 10, `${before} replays came first`)
  }
)
