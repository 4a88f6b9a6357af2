import t, { type Test } from 'tap'
import type { RecoveryRequest } from '../../../../../plugins/add-ons/backup/recovery/schemas.js'
import { toRelativeKey } from '../../../../../src/eventstore/core/state/key-values.js'
import { bucketForAggregate, encodeSortable } from '../../../../../src/eventstore/core/state/keys.js'
import type { StateCut } from '../../../../../src/eventstore/core/state-cut.js'
import {
  aggregateFeature,
  type ContextStore,
  checkHistory,
  currentHistory,
  dcbFeature,
  keyedSnapshotFeature,
  pluginFeature,
  receiptFeature,
  type Sequencer,
  scheduleFeature,
  snapshotFeature,
  streamFeature,
  transformationFeature
} from '../../../../../src/eventstore/index.js'
import { PreservedState } from '../../../../../src/eventstore/replica/directory/preserved-state.js'
import { SchedulerMode } from '../../../../../src/wire/generated/schedules.js'
import { until } from '../../../../cluster/memory/memory-nodes.js'
import {
  AT_ONCE,
  CONTEXT,
  eventually,
  range,
  TieredNodes
} from '../../../../cluster/retention/tiered-nodes.js'
import { append, source } from '../../../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../../../eventstore/store-fixture.js'
import { streamOf } from '../../../../eventstore/transfer-fixture.js'
import {
  beginApplying,
  transform,
  untilFinished
} from '../../../../eventstore/transformations/transformation-fixture.js'
import { tagsRequest } from '../../../../support/dcb-messages.js'
import { appendWith, CALLER } from '../../../../support/keyed-appends.js'
import { contentOf, useEverything } from '../all-features.js'
import { BackupVolume } from '../memory-backups.js'
import { MemoryObjectStore } from '../memory-object-store.js'

const NEVER_MS = 2 ** 46
const appendTo = (store: ContextStore, ...events: Buffer[]) => store.feature(aggregateFeature).append(events)
const addKeyedSnapshot = (store: ContextStore, sequence: bigint) =>
  store.feature(keyedSnapshotFeature).add(Buffer.from('key'), { sequence, snapshot: Buffer.alloc(0) }, false)
const masked = (...tokens: number[]) => new Map(tokens.map(n => [n, event('long', n, 1000 + n, 'masked')]))

async function setUp(t: Test, roles: Record<string, string> = {}, dcb = false) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', ...roles }, { dcb })
  const { nodes } = tiered
  const volume = new BackupVolume(undefined, [new MemoryObjectStore()])
  let copies = 0
  const run = async (request: Partial<RecoveryRequest>, freeBytesMin = 0) => {
    const into = `copy${++copies}`
    const service = await volume.recoveriesOf(nodes.node('a'), freeBytesMin)
    service.start({ context: CONTEXT, into, ...request })
    await until('it has ended', () => (service.status.report ?? service.status.failure) !== undefined)
    if (service.status.report === undefined) throw new Error(service.status.failure)
    return { into, ...service.status.report }
  }
  const open = async (context: string, dcbContext = dcb) => {
    const members = Object.entries({ a: 'PRIMARY', ...roles }).map(([node, role]) => ({ node, role }))
    await eventually(() => tiered.admin.createContext({ context, dcbContext, roles: members }))
    await nodes.settled()
    return eventually(async () => nodes.node('a').eventStore.get(context))
  }
  const recover = async (request: Partial<RecoveryRequest>) => {
    const report = await run(request)
    return { ...report, copy: await open(report.into, report.dcb) }
  }
  const backUp = (name: string) => volume.create(nodes.node('a'), name)
  const leftovers = () => nodes.node('a').disk.fs.paths.filter(path => /recovery\.|from\.backup/.test(path))
  return { tiered, nodes, volume, store: tiered.store('a'), run, open, recover, backUp, leftovers }
}

for (const kind of ['classic', 'converted', 'DCB'] as const)
  t.test(`the copy of a ${kind} context equals the context as it was at the cut`, async t => {
    const { tiered, nodes, store, recover, backUp } = await setUp(t, { b: 'SECONDARY' }, kind === 'DCB')
    await useEverything(tiered, kind)
    await store.feature(scheduleFeature).setMode(SchedulerMode.ARMED)
    if (kind === 'DCB') await addKeyedSnapshot(store, 3n)
    const then = await contentOf(store)
    const expected = { ...then, transformations: then.transformations.replace('ACTIVE', 'CANCELLED') }
    const [last, history] = [store.lastToken(), currentHistory(store)]

    nodes.clocks.pass(10)
    await appendWith(store, { key: 'late' }, event('', 0), event('', 0))
    await store.feature(scheduleFeature).schedule(NEVER_MS, event('', 0))
    if (kind === 'classic') {
      await appendTo(store, event('long', 35))
      await store.feature(snapshotFeature).append(event('long', 35))
    } else {
      await append(store, [{ id: 'late', name: 'Tagged', tags: ['seat=1', 'Order=late'] }])
      await store.feature(dcbFeature).tags.add(tagsRequest(last + 1, ['seat=added']))
      await store.feature(snapshotFeature).append(event('late', last + 3))
      for (const sequence of [BigInt(last + 1), 99n]) await addKeyedSnapshot(store, sequence)
    }
    const { folder } = await backUp('memory://bucket/prefix/later')
    await tiered.admin.updateContext(CONTEXT, AT_ONCE)
    await until('segments are offloaded', () => tiered.files('a').startsWith('--'))

    for (const backup of [undefined, folder]) {
      const { copy, ...report } = await recover({ untilToken: last + 1, backup })
      t.has(report, { lastIncluded: { lastToken: last }, excludedEvents: 3, hasAllErasures: true })
      t.same(await eventually(() => contentOf(copy)), expected)
      const { eventStore } = nodes.node('b')
      await until('b has the copy', () => eventStore.knownHead(copy.name) > last)
      t.same(await eventually(() => contentOf(eventStore.get(copy.name))), expected)
      t.notOk(await copy.feature(receiptFeature).find(CALLER, 'late'))
      t.notOk(await copy.feature(snapshotFeature).has('late'))
      await t.resolves(checkHistory(copy, history))
      if (kind === 'classic') {
        await t.rejects(appendTo(copy, event('long', 34)), { code: 'AXONIQ-2000' })
        await t.resolves(appendTo(copy, event('long', 35)))
      } else {
        await append(copy, [{ id: 'new', name: 'New', tags: [] }])
        t.same(await source(copy, { from: 0, criteria: [{ tags: ['seat=added'] }] }), ['tagged'])
      }
      await appendTo(copy, event('', 0), event('', 0))
      await t.rejects(checkHistory(copy, currentHistory(store)), { code: 'AXONIQ-2020' })
    }
  })

t.test('a cut before a conversion, a transformed event and a stream leaves nothing beyond it', async t => {
  const { tiered, store, recover } = await setUp(t)
  await useEverything(tiered, 'converted')
  const { copy } = await recover({ untilToken: 4 })
  t.same(await streamOf(copy), (await streamOf(store)).slice(0, 5))
  const { positions, parked } = copy.feature(streamFeature).records.get('stream')!
  t.strictSame([positions, parked], [[4, 4], []])
  t.same(await copy.feature(snapshotFeature).aggregateIds(undefined, 10), [])
  t.has(copy.state.save(), { aggregates: undefined, dcb: undefined, transformations: { extent: { to: 5 } } })
  await transform(copy, masked(2))
  t.match((await streamOf(copy))[2], 'masked')
})

t.test('state that spans several pages and temporary files is cut too', async t => {
  const { nodes, store, run, recover, leftovers } = await setUp(t)
  for (const n of range(0, 260)) {
    await appendWith(store, { key: `${n}` }, event(`${n}`, 0))
    await store.feature(snapshotFeature).append(event(`${n}`, 0, 0, 'x'.repeat(4000)))
  }
  await run({ dryRun: true })
  const reserveBytes = (await nodes.node('a').disk.fs.freeBytes()) - 500_000
  await t.resolves(run({ dryRun: true }, reserveBytes), 'the events fit')
  await t.rejects(run({}, reserveBytes), /Not enough disk space/, 'the keys do not')
  t.same(leftovers(), [])
  const { copy } = await recover({ untilToken: 149 })
  const receipts = await Promise.all(
    range(0, 260).map(n => copy.feature(receiptFeature).find(CALLER, `${n}`))
  )
  t.same(
    receipts.flatMap(receipt => receipt?.firstToken ?? []),
    range(0, 150)
  )
  t.same(await copy.feature(snapshotFeature).aggregateIds(undefined, 260), range(0, 150).map(String).sort())
})

t.test('the aggregates that have snapshots are looked up in bounded batches', async t => {
  let passes = 0
  const cut: Partial<StateCut> = {
    async *items(kind) {
      for (const n of range(0, 600)) {
        const bucket = toRelativeKey(bucketForAggregate(kind, 1, `${n}`.padEnd(60_000)))
        for (const sequence of [n, n + 1])
          yield [Buffer.concat([bucket, encodeSortable(sequence)]), Buffer.alloc(0)]
      }
    },
    async highestSequences(ids) {
      passes++
      return ids.map(Number)
    },
    async put() {}
  }
  t.same([await snapshotFeature.cut(cut as StateCut, 1200), passes], [600, 2])
})

t.test('every token and every time finds its transaction, and a bad request changes nothing', async t => {
  const { tiered, nodes, volume, store, run, backUp, leftovers } = await setUp(t)
  await t.rejects(run({}), /has no events/)
  const times: number[] = []
  for (let count = 1; count <= 45; count++) {
    nodes.clocks.pass(10)
    await tiered.fill(count)
    times.push(store.state.segments.lastStoredAtMs!)
  }
  for (const [token, untilMs] of times.entries())
    for (const point of [{ untilToken: token }, { untilMs }]) {
      const { lastIncluded, firstExcluded } = await run({ ...point, dryRun: true })
      t.same([lastIncluded.lastToken, firstExcluded?.storedAtMs], [token, times[token + 1]])
    }
  await t.rejects(run({ untilMs: times[0]! - 1 }), /No event precedes the cut/)
  await t.rejects(run({ untilToken: 45 }), /from 0 to 44/)
  await t.rejects(run({ into: CONTEXT }), /already exists/)
  await t.rejects(run({ into: '../x' }), /name/)
  await t.rejects(run({ context: 'other' }), /does not store/)
  await t.rejects(run({}, Number.MAX_SAFE_INTEGER), /Not enough disk space/)
  await t.rejects(run({ backup: 'memory://user:password@bucket/x' }), /The URL is invalid/)
  await backUp('broken')
  t.match(await run({ backup: 'broken', untilMs: NEVER_MS, dryRun: true }), { warnings: [/ends before/] })
  await volume.fs.remove(volume.fs.paths.find(path => path.endsWith('020.events'))!)
  await t.rejects(run({ backup: 'broken' }), /020\.events/)
  t.same(leftovers(), [])
  await run({ backup: 'broken', untilToken: 15, into: 'twice' })
  await t.rejects(run({ into: 'twice' }), /already contains a copy/)
})

t.test('an aggregate whose events are deleted keeps its sequence and its snapshot', async t => {
  const { tiered, store, recover, backUp } = await setUp(t)
  await tiered.fill(5)
  await appendTo(store, event('old', 0), event('old', 1))
  await store.feature(snapshotFeature).append(event('old', 1))
  for (let n = 5; n < 25; n++) await appendTo(store, event('long', n, 0, 'x'.repeat(6000)))
  await backUp('whole')
  await transform(store, masked(1))
  await tiered.deleteFullSegments()
  await appendTo(store, event('old', 2))
  await store.feature(snapshotFeature).append(event('old', 2))
  const { copy, warnings } = await recover({ untilToken: 24 })
  t.match(warnings, [/starts at token 22/])
  t.match(await copy.feature(snapshotFeature).newest('old', 9), { sequenceNumber: 1 })
  await t.rejects(appendTo(copy, event('old', 0)), { code: 'AXONIQ-2000' })
  await t.resolves(appendTo(copy, event('old', 2), event('long', 23)))

  const whole = await recover({ backup: 'whole', untilToken: 10 })
  t.equal((await streamOf(whole.copy)).length, 11)
  t.match(whole.warnings, [/may lack later erasures.*before token 22/])
})

t.test('a backup gets later erasures only from a context that continues it', async t => {
  const { tiered, nodes, store, run, open, recover, backUp } = await setUp(t)
  await tiered.fill(25)
  await store.feature(snapshotFeature).append(event('long', 3, 0, 'personal'))
  const original = await streamOf(store)
  await backUp('before')
  const pinned = nodes.node('a').eventStore.pin([])
  await beginApplying(store, masked(3, 12, 24))
  await backUp('during')
  await t.rejects(run({}), /is applying a transformation/)
  await pinned.close()
  await untilFinished(store)
  await store.feature(snapshotFeature).append(event('long', 3, 0, 'masked'))
  await store.feature(transformationFeature).compact()
  for (const backup of ['before', 'during']) {
    const { copy, warnings } = await recover({ backup, untilToken: 14 })
    t.same([await streamOf(copy), warnings], [(await streamOf(store)).slice(0, 15), []])
    t.match(String(await copy.feature(snapshotFeature).list('long', 0, 9, 9)), 'masked')
  }
  await t.rejects(run({ backup: 'during', ignoreErasures: true }), /taken while a transformation/)

  const isFromBackupAlone = async (reason: RegExp, ignoreErasures = false) => {
    const { copy, ...report } = await recover({ backup: 'before', ignoreErasures })
    t.match(report, { hasAllErasures: false, warnings: [reason] })
    t.same(await streamOf(copy), original)
  }
  await isFromBackupAlone(/ignored on request/, true)
  await tiered.admin.deleteContext(CONTEXT)
  await until('the source is gone', () => !tiered.has('a'))
  await isFromBackupAlone(/has no event store/)
  const unrelated = await open(CONTEXT)
  await tiered.fill(25)
  await transform(unrelated, masked(5))
  await isFromBackupAlone(/does not continue/)
})

t.test('a copy survives a crash, and stays disarmed under a new leader', async t => {
  const { tiered, nodes, run, open } = await setUp(t, { b: 'PRIMARY', c: 'PRIMARY' })
  await tiered.fill(15)
  const { into } = await run({ untilToken: 12 })
  await nodes.restart('a')
  await open(into)
  const leader = () => nodes.node(nodes.node('b').router.nodeFor(into, 'leader')!).eventStore.get(into)
  await eventually(async () => leader().feature(scheduleFeature).schedule(0, event('', 0), 'key:due'))
  await nodes.crash('a')
  await eventually(async () => appendTo(leader(), event('long', 13)))
  t.equal(leader().feature(scheduleFeature).count, 1)
  await leader().feature(scheduleFeature).setMode(SchedulerMode.ARMED, true)
  await until('the event is published', () => leader().lastToken() === 14)
})

t.test('an erasure that a backup had yet to write is reported after retention', async t => {
  const { tiered, nodes, volume, run } = await setUp(t, { b: 'PRIMARY' })
  await tiered.fill(25)
  const leader = nodes.node('a').router.nodeFor(CONTEXT, 'leader')!
  const [store, follower] = [tiered.store(leader), leader === 'a' ? 'b' : 'a']
  const pinned = nodes.node(follower).eventStore.pin([])
  await beginApplying(store, masked(3))
  await until(
    'it is applied',
    () => tiered.store(follower).feature(transformationFeature).progress.saved.version === 1
  )
  await volume.create(nodes.node(follower), 'behind')
  await pinned.close()
  await untilFinished(store)
  await volume.create(nodes.node(leader), 'rewritten')
  await store.feature(transformationFeature).compact()
  await tiered.deleteFullSegments()
  t.match(await run({ backup: 'behind' }), { hasAllErasures: false, warnings: [/from the backup alone/] })
  t.has(await run({ backup: 'behind', untilToken: 2 }), { hasAllErasures: true })
  t.has(await run({ backup: 'rewritten' }), { hasAllErasures: true })
})

t.test('a key that was destroyed without a trace does not return, but a cancelled schedule does', async t => {
  const { tiered, store, recover, backUp } = await setUp(t)
  const setKey = (value: string | null) =>
    store.feature(pluginFeature).change({ plugin: 'vault', entries: [['key', value]], ifAbsent: false })
  await setKey('secret')
  const token = await store.feature(scheduleFeature).schedule(NEVER_MS, event('', 0))
  await tiered.fill(1)
  await backUp('before')
  await setKey(null)
  await store.feature(scheduleFeature).cancel(token)
  const { copy } = await recover({ backup: 'before' })
  t.notOk(await copy.feature(pluginFeature).hasValues('vault'))
  t.equal(copy.feature(scheduleFeature).count, 1)
})

t.test('a schedule that was moved after the cut is left out', async t => {
  const { nodes, store, recover } = await setUp(t, {}, true)
  const schedules = store.feature(scheduleFeature)
  for (const key of ['key:kept', 'key:moved']) await schedules.schedule(NEVER_MS, event('', 0), key)
  nodes.clocks.pass(10)
  for (const id of ['before', 'after']) await append(store, [{ id, name: 'Noted', tags: [] }])
  nodes.clocks.pass(10)
  await schedules.move(NEVER_MS + 1, 'key:moved')
  const { copy } = await recover({ untilToken: 0 })
  t.equal(copy.feature(scheduleFeature).count, 1)
})

t.test('tag changes after the cut are undone, also in the copy of a copy', async t => {
  const { nodes, store, recover } = await setUp(t, {}, true)
  const { tags } = store.feature(dcbFeature)
  const tagged = (copy: ContextStore) =>
    Promise.all(
      ['a=1', 'b=1', 'c=1'].map(async tag =>
        (await source(copy, { from: 0, criteria: [{ tags: [tag] }] })).join('')
      )
    )
  for (const id of ['x', 'y']) await append(store, [{ id, name: 'Noted', tags: ['a=1'] }])
  await tags.add(tagsRequest(0, ['b=1']))
  const untilMs = store.options.clock.now()
  nodes.clocks.pass(10)
  await tags.remove(tagsRequest(0, ['a=1', 'c=1']))
  nodes.clocks.pass(10)
  await append(store, [{ id: 'z', name: 'Noted', tags: [] }])
  for (const token of [0, 1, 2]) {
    await tags.add(tagsRequest(token, ['a=1', 'b=1', 'c=1']))
    await tags.remove(tagsRequest(token, ['a=1', 'b=1']))
  }
  const whole = await recover({})
  t.same(await tagged(whole.copy), ['', '', 'xyz'])
  const { copy, into } = await recover({ untilToken: 1 })
  t.same(await tagged(copy), ['y', 'x', ''])
  t.same(await tagged((await recover({ untilToken: 0 })).copy), ['x', '', ''])
  await copy.feature(dcbFeature).tags.add(tagsRequest(0, ['c=1']))
  t.same(await tagged((await recover({ context: into, untilMs })).copy), ['xy', 'x', ''])
})

t.test('a recovery fails if its name is taken meanwhile, or its source has no leader', async t => {
  const { tiered, nodes, store, run, open, leftovers } = await setUp(t, { b: 'PRIMARY' })
  await tiered.fill(1)
  const barrier = t.capture(store.options.sequencer as Required<Sequencer>, 'readBarrier', async () => {
    barrier.restore()
    await open('early')
  })
  await t.rejects(run({ into: 'early' }), /Context early already exists/)
  t.same(leftovers(), [])
  await nodes.crash('b')
  await t.rejects(run({}), new RegExp(`cannot copy context ${CONTEXT}.*myelin status`))
})

t.test('a recovery under the same name arms nothing', async t => {
  const { tiered, nodes, store, run, open, recover, backUp } = await setUp(t)
  await tiered.fill(1)
  await store.feature(scheduleFeature).setMode(SchedulerMode.HANDED_OVER)
  const { into } = await recover({})
  await backUp('both')
  const { eventStore } = nodes.node('a')
  for (const name of [CONTEXT, into]) {
    await tiered.admin.deleteContext(name)
    await until('it is gone', () => !eventStore.has(name))
    await run({ context: name, into: name, backup: 'both' })
    const restored = await eventStore.detached.find(name, 'restored')
    const { position } = await eventStore.detachedReader.manifest(restored!)
    t.equal(position.membership?.rules, store.featureVersion, 'so an older replica refuses its state')
    const schedules = (await open(name)).feature(scheduleFeature)
    t.same([schedules.mode, schedules.isDisarmedCopy], [SchedulerMode.HANDED_OVER, name === into])
    await schedules.setMode(SchedulerMode.ARMED, true)
    t.same([schedules.mode, schedules.isDisarmedCopy], [SchedulerMode.ARMED, false])
  }
})

t.test('a copy that replays the arming of its source stays disarmed', async t => {
  const { tiered, nodes, store, run, open } = await setUp(t)
  await tiered.fill(1)
  const { into } = await run({})
  const proposals = t.capture(store, 'propose', store.propose)
  await store.feature(scheduleFeature).setMode(SchedulerMode.DISARMED, true)
  // Give the copy a log, like that of a replica that was quarantined without a final checkpoint.
  const { directory } = (await nodes.node('a').eventStore.detached.find(into, 'restored'))!
  const state = new PreservedState({ fs: store.options.fs, directory })
  const manifest = await state.manifest()
  const logEnd = { ...manifest.logEnd, index: manifest.logEnd.index + 1 }
  async function* entries() {
    yield { ...logEnd, data: proposals()[0]!.args[0] as Buffer }
  }
  await state.write({ ...manifest, logEnd }, { entries: entries() })
  const schedules = (await open(into)).feature(scheduleFeature)
  await until('the entry is replayed', () => schedules.mode === SchedulerMode.DISARMED)
  t.ok(schedules.isDisarmedCopy)
})
