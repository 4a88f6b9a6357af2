import t from 'tap'
import { type EventSegments, StorageCorruptionError } from '../../../src/storage/index.js'
import type { FaultyFileSystem } from '../../../src/storage/testing/faulty-file-system.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import { checkpoint, fileOf, newDisk, openEmpty, reopen } from './stores.js'
import { DIRECTORY, firstDifference, Model, readFrom } from './transactions.js'

const SEEDS = process.env.CI_FULL === '1' ? 1000 : 18
const noSummaries = async () => []

interface Replica {
  readonly disk: FaultyFileSystem
  segments: EventSegments
}

/** Creates replicas with the same records, one for each segment size. */
async function replicasOf(model: Model, ...sizes: number[]): Promise<Replica[]> {
  const replicas: Replica[] = []
  for (const segmentBytesMax of sizes) {
    const disk = newDisk()
    const segments = await openEmpty(disk, { segmentBytesMax, tailBytesMax: 0 })
    for (const record of model.records) segments.append(record)
    await checkpoint(segments)
    replicas.push({ disk, segments })
  }
  return replicas
}

function modelOf(transactions: number, sizesOf: () => number[]): Model {
  const model = new Model()
  for (let i = 0; i < transactions; i++) model.transaction(sizesOf())
  return model
}

/** Closes the segments, lets the callback modify their files, and reopens them with the previous manifest. */
async function restart(replica: Replica, meanwhile: () => unknown = () => {}): Promise<void> {
  const manifest = replica.segments.summaries().slice(0, -1)
  const at = await checkpoint(replica.segments)
  await replica.segments.close()
  await meanwhile()
  replica.segments = await reopen(replica.disk, at, { manifest, tailBytesMax: 0 })
}

async function overwrite(disk: FaultyFileSystem, path: string, content: Buffer): Promise<void> {
  await disk.remove(path)
  const file = await disk.open(path, 'create')
  await file.write([content], 0)
  await file.close()
}

async function scrub({ segments }: Replica) {
  for (const { segment } of segments.summaries()) await segments.integrity.check(segment)
  return segments.integrity.corrupt
}

async function repair(replica: Replica, ...others: Replica[]): Promise<void> {
  const sources = others.map(({ segments }) => segments.integrity.source)
  for (const { segment } of await scrub(replica))
    await replica.segments.integrity.repair(segment, sources, noSummaries)
}

/** Replaces every third event, in the segments that have one. */
async function transform({ segments }: Replica, version: number): Promise<void> {
  const replacements = async (from: number, to: number) => {
    const tokens = Array.from({ length: to - from }, (_, i) => from + i).filter(token => token % 3 === 0)
    return new Map(tokens.map(token => [token, Buffer.alloc((token * version) % 300, version)]))
  }
  segments.seal()
  await checkpoint(segments)
  for (const { segment } of segments.sealed())
    await (await segments.versions.rewrite(segment, { version, path: `${DIRECTORY}/next`, replacements }))()
}

function filesOf({ disk }: Replica): Map<string, Buffer> {
  return new Map(disk.paths.map(path => [path, disk.contentOf(path)]))
}

function hasFiles(replica: Replica, expected: Map<string, Buffer>): boolean {
  const files = filesOf(replica)
  return (
    files.size === expected.size && [...expected].every(([path, bytes]) => files.get(path)?.equals(bytes))
  )
}

t.test(
  'corruption of any byte of a rewritten segment is detected, and repaired from a replica with a different layout',
  async t => {
    const [own, other] = await replicasOf(
      modelOf(8, () => [20, 0, 30]),
      300,
      500
    )
    for (const replica of [own!, other!]) await transform(replica, 1)
    const before = filesOf(own!)
    const path = fileOf(own!.segments.sealed()[1]!.segment)
    for (let offset = 0; offset < before.get(path)!.length; offset++) {
      own!.disk.flipBit(path, offset, offset % 8)
      if ((await scrub(own!)).length !== 1) t.fail(`byte ${offset} is not detected`)
      await repair(own!, other!)
      if (!hasFiles(own!, before) || (await scrub(own!)).length > 0) t.fail(`byte ${offset} is not repaired`)
    }
    t.ok(before.get(path)!.length > 300)
  }
)

t.test('replicas that each have different corrupt events repair each other byte for byte', async t => {
  let repairs = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = new SeededRandom(seed)
    const size = () => (random.below(200) === 0 ? 300_000 : 40 + random.below(300))
    const model = modelOf(40, () => Array.from({ length: 1 + random.below(5) }, size))
    const replicas = await replicasOf(
      model,
      4096,
      seed % 2 === 0 ? 4096 : 3000,
      seed % 3 === 0 ? 1 << 20 : 7000
    )
    const before = replicas.map(filesOf)
    for (let flips = 0; flips < 12; flips++) {
      // Events repeat their bytes, so only their position distinguishes them.
      const record = model.records[random.below(40)]!
      const offset = random.below(48 + record.events.length)
      const spared = record.logIndex % 3
      for (const { disk, segments } of replicas.filter((_, i) => i !== spared && random.below(3) > 0)) {
        const segment = segments.segmentOf(record.firstToken).firstToken
        const earlier = model.records.filter(
          one => one.firstToken >= segment && one.logIndex < record.logIndex
        )
        const position = earlier.reduce((sum, { events }) => sum + 48 + events.length, 0)
        disk.flipBit(fileOf(segment), position + offset, random.below(8))
      }
    }
    for (const [i, replica] of replicas.entries()) {
      repairs += (await scrub(replica)).length
      await repair(replica, ...replicas.filter(other => other !== replica))
      if (!hasFiles(replica, before[i]!)) t.fail(`seed ${seed}: replica ${i} has different files`)
      if (firstDifference(await readFrom(replica.segments, 0), model.events) >= 0)
        t.fail(`seed ${seed}: reads`)
    }
  }
  t.ok(repairs > 5 * SEEDS, `${repairs} files were repaired`)
})

t.test('a transaction is merged from replicas that each have different events of it corrupt', async t => {
  const model = modelOf(3, () => [100, 100, 100])
  const replicas = await replicasOf(model, 400, 400, 400)
  const before = filesOf(replicas[0]!)
  // Each replica keeps one event intact. Its first flip is in a length field, and only one replica keeps the header.
  for (const [i, { disk }] of replicas.entries()) {
    disk.flipBit(fileOf(0), 48 + 108 * ((i + 1) % 3) + 3, 4)
    disk.flipBit(fileOf(0), 48 + 108 * ((i + 2) % 3) + 50, 0)
    if (i < 2) disk.zero(fileOf(0), 0, 48)
  }
  await repair(replicas[0]!, replicas[1]!, replicas[2]!)
  t.ok(hasFiles(replicas[0]!, before))
})

t.test('a replica that has missed a transformation supplies the events that it left unchanged', async t => {
  const model = modelOf(2, () => [3, 100, 100])
  const [own, behind] = (await replicasOf(model, 300, 300)) as [Replica, Replica]
  await transform(own, 1)
  const before = filesOf(own)
  // The transformation has emptied event 0, and replaced event 3 with other bytes of the same length.
  own.disk.flipBit(fileOf(0), 48 + 8 + 108 + 50, 0)
  await repair(own, behind)
  t.ok(hasFiles(own, before))
  own.disk.flipBit(fileOf(3), 48 + 8 + 1, 0)
  await t.rejects(repair(own, behind), /no source has an intact copy of event 3/, 'old content stays erased')
})

t.test(
  'a footer, and a single bit in a header or the shift table, are repaired without another replica',
  async t => {
    const [own] = await replicasOf(
      modelOf(6, () => [100, 100]),
      600
    )
    await transform(own!, 1)
    const before = filesOf(own!)
    await restart(own!, () => {
      own!.disk.flipBit(fileOf(0), before.get(fileOf(0))!.length - 10, 0)
      own!.disk.flipBit(fileOf(4), 20, 3)
      own!.disk.flipBit(fileOf(8), own!.segments.summaries()[2]!.dataLength + 25, 3)
    })
    t.equal((await scrub(own!)).length, 3)
    await repair(own!)
    t.ok(hasFiles(own!, before))
  }
)

t.test(
  'without an intact copy, only the corrupt events are unreadable, and the file is preserved',
  async t => {
    const model = modelOf(600, () => [100, 100, 100, 100])
    const [own] = await replicasOf(model, 1 << 20)
    own!.segments.seal()
    await restart(own!)
    const frameAt = (token: number) => 48 * (1 + Math.floor(token / 4)) + 108 * token
    own!.disk.flipBit(fileOf(0), frameAt(5) + 2, 7)
    own!.disk.zero(fileOf(0), frameAt(1090) + 20, frameAt(1101) - frameAt(1090))
    const before = filesOf(own!)
    await t.rejects(repair(own!), /no source has an intact copy of event 5/)
    t.ok(hasFiles(own!, before))
    t.same(own!.segments.integrity.corrupt[0]!.ranges, [
      [5, 6],
      [1090, 1104]
    ])
    const unreadable: number[] = []
    for (const [token, event] of model.events.entries()) {
      const run = await Promise.resolve(own!.segments.cursor(token).next(1, 1000)).catch(() => undefined)
      if (run === undefined) unreadable.push(token)
      else if (!run.events[0]!.equals(event)) t.fail(`event ${token} is wrong`)
    }
    t.same(unreadable, [5, ...Array.from({ length: 14 }, (_, i) => 1090 + i)])
  }
)

t.test(
  'a missing, truncated or outdated file does not prevent startup, is not read, and is repaired',
  async t => {
    const faults: Record<string, (disk: FaultyFileSystem, old: Buffer) => Promise<void>> = {
      missing: disk => disk.remove(fileOf(0)),
      truncated: disk => overwrite(disk, fileOf(0), disk.contentOf(fileOf(0)).subarray(0, 500)),
      outdated: (disk, old) => overwrite(disk, fileOf(0), old),
      'outdated and without footer': (disk, old) => overwrite(disk, fileOf(0), old.subarray(0, 800))
    }
    for (const [name, fault] of Object.entries(faults)) {
      const [own, stale, other] = await replicasOf(
        modelOf(9, () => [100, 100]),
        1200,
        1200,
        700
      )
      const old = own!.disk.contentOf(fileOf(0))
      for (const replica of [own!, other!]) await transform(replica, 1)
      const before = filesOf(own!)
      await restart(own!, () => fault(own!.disk, old))
      t.same(own!.segments.integrity.corrupt[0]!.ranges, [[0, 8]], name)
      await t.rejects(readFrom(own!.segments, 0), StorageCorruptionError)
      await t.rejects(Promise.resolve(own!.segments.eventsAt(0, [48], 0, 1)), StorageCorruptionError)
      await t.rejects(
        repair(own!, stale!),
        StorageCorruptionError,
        'a replica with the old content does not help'
      )
      await repair(own!, stale!, other!)
      t.ok(hasFiles(own!, before))
    }
  }
)

t.test('an outdated file that is put back while the segments are open is not read', async t => {
  const [own] = await replicasOf(
    modelOf(9, () => [100, 100]),
    1200
  )
  const old = own!.disk.contentOf(fileOf(0))
  const replacements = async () => new Map([[0, Buffer.alloc(100)]])
  await (await own!.segments.versions.rewrite(0, { version: 1, path: `${DIRECTORY}/next`, replacements }))()
  await overwrite(own!.disk, fileOf(0), old)
  await t.rejects(readFrom(own!.segments, 0), /its footer is not the expected one/)
})

t.test('a sector that the disk cannot read counts as corruption', async t => {
  const [own, other] = await replicasOf(
    modelOf(9, () => [100, 100]),
    1200,
    1200
  )
  const before = filesOf(own!)
  own!.disk.injectFault((operation, path) =>
    operation === 'read' && path === fileOf(0)
      ? Object.assign(new Error('i/o error'), { code: 'EIO' })
      : undefined
  )
  await t.rejects(readFrom(own!.segments, 0), StorageCorruptionError)
  await repair(own!, other!)
  own!.disk.injectFault(undefined)
  t.same(await scrub(own!), [])
  t.ok(hasFiles(own!, before))
})

t.test('a power failure at any step of a repair leaves a file that the next repair restores', async t => {
  const model = modelOf(9, () => [100, 100])
  for (let steps = 0, isDone = false; !isDone; steps++) {
    const [own, other] = await replicasOf(model, 1200, 700)
    const before = filesOf(own!)
    const manifest = own!.segments.summaries().slice(0, -1)
    const at = await checkpoint(own!.segments)
    own!.disk.flipBit(fileOf(0), 100, 0)
    await scrub(own!)
    own!.disk.crashAfter(steps)
    const sources = [other!.segments.integrity.source]
    isDone = await own!.segments.integrity.repair(0, sources, noSummaries).then(
      () => true,
      () => false
    )
    own!.disk.crash()
    own!.segments = await reopen(own!.disk, at, { manifest })
    if (isDone) t.same(await scrub(own!), [], `a repair of ${steps} steps is durable`)
    await repair(own!, other!)
    if (!hasFiles(own!, before)) t.fail(`after ${steps} steps`)
  }
})

t.test('a replica can present its records as the files of a different layout', async t => {
  const [own, other] = await replicasOf(
    modelOf(30, () => [100, 7, 250]),
    1000,
    2900
  )
  for (const version of [0, 1, 2]) {
    if (version > 0)
      for (const { segments } of [own!, other!])
        segments.append({ ...modelOf(1, () => [9]).records[0]!, firstToken: segments.nextToken })
    if (version > 0) for (const replica of [own!, other!]) await transform(replica, version)
    for (const [asker, { segments }] of [
      [own!, other!],
      [other!, own!]
    ] as const) {
      for (const summary of asker.segments.summaries().slice(0, -1)) {
        const chunks: Buffer[] = []
        for (let at = 0; at < summary.fileLength; at += 333)
          chunks.push(await segments.views.read(summary, at, Math.min(333, summary.fileLength - at)))
        if (!Buffer.concat(chunks).equals(asker.disk.contentOf(fileOf(summary.segment))))
          t.fail(`version ${version} of segment ${summary.segment}`)
        t.same(await segments.views.describe(summary.segment, summary.nextToken), summary)
      }
    }
  }
  const [first] = own!.segments.summaries()
  await t.rejects(
    other!.segments.views.read({ ...first!, recordsCrc: 1 }, 0, 10),
    /records from the repair sources do not match/
  )
})

t.test('appends go to the repaired file after the active one was removed', async t => {
  const model = modelOf(3, () => [100, 100])
  const [own, other] = await replicasOf(model, 4096, 4096)
  await own!.disk.remove(fileOf(0))
  await repair(own!, other!)
  const record = model.transaction([100])
  for (const { segments } of [own!, other!]) {
    segments.append(record)
    await checkpoint(segments)
  }
  t.ok(hasFiles(own!, filesOf(other!)))
})

t.test(
  "without a manifest, a file that has lost its footer is repaired from another replica's summary",
  async t => {
    const [own, other] = await replicasOf(
      modelOf(9, () => [100, 100]),
      1200,
      1200
    )
    const at = await checkpoint(own!.segments)
    await own!.segments.close()
    await overwrite(own!.disk, fileOf(0), own!.disk.contentOf(fileOf(0)).subarray(0, 500))
    const { integrity } = await reopen(own!.disk, at)
    const sources = [other!.segments.integrity.source]
    await t.rejects(integrity.repair(0, sources, noSummaries), StorageCorruptionError)
    await integrity.repair(0, sources, async () => other!.segments.summaries().slice(0, 1))
    t.ok(hasFiles(own!, filesOf(other!)))
  }
)
