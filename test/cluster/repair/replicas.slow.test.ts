import t, { type Test } from 'tap'
import { ReplicaView } from '../../../src/cluster/tiering/replica-view.js'
import { source, untilIndexIdle } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import {
  beginApplying,
  isFinished,
  transform
} from '../../eventstore/transformations/transformation-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import {
  eventFiles,
  fileOf,
  flip,
  recordOf,
  scrub,
  untilFinding,
  untilHealed,
  whileDown,
  write
} from './corruption.js'

const COUNT = 35
const ALL = range(0, COUNT)
const THREE = { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' }
const ERASURE = new Map([[3, event('long', 3, 1003, 'erased')]])

async function filled(t: Test, roles: Record<string, string>, options = {}) {
  const tiered = await TieredNodes.form(t, roles, options)
  const members = Object.keys(roles).filter(name => roles[name] !== '')
  await tiered.fill(COUNT)
  await tiered.untilEvent(COUNT - 1, ...members)
  for (const name of members) await checkpointed(tiered.nodes.node(name), tiered.group)
  return { tiered, diskOf: (name: string) => tiered.nodes.node(name).disk.fs }
}

t.test('reads that hit corrupt events wait for their repair', async t => {
  const { tiered, diskOf } = await filled(t, THREE)
  const [before, stream] = [eventFiles(diskOf('a')), await streamOf(tiered.store('c'))]
  flip(diskOf('a'), 2, 12, 30)
  flip(diskOf('b'), 3, 12, 31)
  t.same(await eventually(async () => tiered.store('a').caughtUp()).then(() => tiered.read('a')), ALL)
  t.same(await streamOf(tiered.store('b')), stream)
  for (const name of ['a', 'b']) t.same(await scrub(tiered, name), [])
  await untilHealed(tiered, 'a', 'b')
  for (const name of ['a', 'b']) t.ok(JSON.stringify(eventFiles(diskOf(name))) === JSON.stringify(before))
  t.equal(tiered.store('a').corruption, undefined)
})

t.test(
  'the background scrub finds corruption that no read reaches, including in the active segment',
  async t => {
    const { tiered, diskOf } = await filled(t, THREE)
    flip(diskOf('b'), 15, 33)
    const { stats } = tiered.nodes.node('b').eventStore.integrity.repairer
    await tiered.nodes.node('b').eventStore.integrity.scrubber.stop()
    await whileDown(tiered, ['c'], fs => flip(fs, 7))
    await until(
      'c has repaired its file',
      () => tiered.nodes.node('c').cluster.repair.status.filesRepaired === 1
    )
    t.equal(stats.found, 0, 'only a scrub reads these events')
    await whileDown(tiered, ['b'], () => {})
    await until(
      'b has repaired both files',
      () => tiered.nodes.node('b').cluster.repair.status.filesRepaired === 2
    )
  }
)

t.test(
  'replicas that are all closed because of corruption in their active segments heal without a leader',
  async t => {
    const { tiered, diskOf } = await filled(t, THREE)
    const before = diskOf('a').contentOf(fileOf(30))
    await whileDown(tiered, ['a', 'b', 'c'], async (fs, i) => {
      if (i === 2) return write(fs, fileOf(30), before.subarray(0, recordOf(fs, 33).position + 100))
      return i === 0 ? flip(fs, 30, 32, 33) : flip(fs, 31, 32, 34)
    })
    await untilHealed(tiered, 'a', 'b', 'c')
    for (const name of ['a', 'b', 'c']) t.ok(diskOf(name).contentOf(fileOf(30)).equals(before))
    await tiered.fill(COUNT + 1)
    t.same(await eventually(() => tiered.read('c')), range(0, COUNT + 1))
  }
)

t.test(
  'a closed replica is repaired from entries that its only peer does not know to be committed',
  async t => {
    const { tiered, diskOf } = await filled(t, { a: 'PRIMARY', b: 'PRIMARY' })
    const { nodes } = tiered
    const before = diskOf('a').contentOf(fileOf(30))
    await tiered.fill(COUNT + 1)
    await tiered.untilEvent(COUNT, 'b')
    const ofA = nodes.crash('a')
    await write(ofA.fs, fileOf(30), before)
    await whileDown(tiered, ['b'], fs => flip(fs, COUNT))
    await nodes.start('a', ofA)
    await untilHealed(tiered, 'b')
    t.same(await eventually(() => tiered.read('b')), range(0, COUNT + 1))
  }
)

t.test('the status counts intact replicas, and a replica does not vouch for corrupt events', async t => {
  const { tiered, diskOf } = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' })
  const ofC = tiered.nodes.crash('c')
  flip(diskOf('a'), 12, 25)
  flip(diskOf('b'), 12)
  t.same([await scrub(tiered, 'a'), await scrub(tiered, 'b')], [['12'], ['12']])
  t.match(await untilFinding(tiered, /^Event 12 of orders: no replica is intact/), {
    severity: 'broken',
    remedy: /Bring c back/
  })
  const { cluster, eventStore, consensus } = tiered.nodes.node('a')
  const options = { metadata: () => cluster.admin.metadata, eventStore, consensus, sequencer: consensus }
  const replica = ReplicaView.of(options as never, { name: CONTEXT, group: tiered.group })!
  t.same((await replica.inventory()).ranges, [
    [0, 12],
    [13, COUNT]
  ])
  await t.rejects(
    cluster.repair.acceptLoss(CONTEXT),
    /an unavailable member may still have the events \(c: it is not connected\)/
  )
  await tiered.nodes.start('c', ofC)
  await untilHealed(tiered, 'a', 'b')
  t.same(await tiered.read('a'), ALL)
})

t.test(
  'missing files and a file from another context are replaced, and the foreign file is quarantined',
  async t => {
    const { tiered, diskOf } = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
    const other = await filled(t, { a: 'PRIMARY' })
    const foreign = other.diskOf('a').contentOf(fileOf(10))
    const before = eventFiles(diskOf('a'))
    await whileDown(tiered, ['a'], async fs => {
      for (const segment of [0, 30]) await fs.remove(fileOf(segment))
      await write(fs, fileOf(10), foreign)
    })
    await untilHealed(tiered, 'a')
    t.ok(Object.entries(before).every(([path, content]) => eventFiles(diskOf('a'))[path] === content))
    const [entry] = await tiered.nodes.node('a').eventStore.detached.listQuarantined()
    t.ok(
      diskOf('a')
        .contentOf(fileOf(10).replace(`/events/${CONTEXT}`, entry!.directory))
        .equals(foreign)
    )
  }
)

t.test('a file from before an erasure is not served, and is replaced by the current version', async t => {
  const { tiered, diskOf } = await filled(
    t,
    { a: 'PRIMARY', b: 'PASSIVE_BACKUP' },
    { secondaryTimeoutMs: 100 }
  )
  const old = diskOf('a').contentOf(fileOf(0))
  await transform(tiered.store('a'), ERASURE)
  await until(
    'b has rewritten the segment',
    () => tiered.store('b').state.segments.segmentOf(0).version === 1
  )
  const rewritten = diskOf('a').contentOf(fileOf(0))
  const ofB = tiered.nodes.crash('b')
  await whileDown(tiered, ['a'], fs => write(fs, fileOf(0), old))
  await t.rejects(streamOf(tiered.store('a')), /older version/)
  await untilFinding(tiered, /^Events 0-9 of orders: no replica is intact/)
  await tiered.nodes.start('b', ofB)
  await untilHealed(tiered, 'a')
  t.ok(diskOf('a').contentOf(fileOf(0)).equals(rewritten))
  t.same(
    await tiered.nodes.node('a').eventStore.detached.listQuarantined(),
    [],
    'the erased content is not kept'
  )
})

t.test('a member that cannot rewrite a corrupt file fetches the new version from the others', async t => {
  const { tiered, diskOf } = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const ofB = tiered.nodes.crash('b')
  ofB.fs.zero(fileOf(0), recordOf(ofB.fs, 5).position, 4096)
  await beginApplying(tiered.store('a'), ERASURE)
  await until('a has rewritten the segment', () => isFinished(tiered.store('a')))
  await tiered.nodes.start('b', ofB)
  await until('b has the new file', () =>
    diskOf('b')
      .contentOf(fileOf(0))
      .equals(diskOf('a').contentOf(fileOf(0)))
  )
  await untilHealed(tiered, 'b')
})

t.test("a new member gets intact files even if the leader's files are corrupt", async t => {
  const { tiered, diskOf } = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: '' })
  const before = eventFiles(diskOf('a'))
  for (const name of ['a', 'b']) await tiered.nodes.node(name).eventStore.integrity.scrubber.stop()
  flip(diskOf('a'), 4, 14, 31)
  await tiered.admin.setMember(CONTEXT, { node: 'c', role: 'PASSIVE_BACKUP' })
  await tiered.untilEvent(COUNT - 1, 'c')
  await checkpointed(tiered.nodes.node('c'), tiered.group)
  t.ok(Object.entries(before).every(([path, content]) => eventFiles(diskOf('c'))[path] === content))
  t.equal(tiered.nodes.node('a').cluster.repair.status.filesRepaired, 3)
})

t.test('corrupt tag tables and stubs are rebuilt', async t => {
  const { tiered, diskOf } = await filled(t, { a: 'PRIMARY', s: 'SECONDARY' }, { dcb: true })
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E' })
  await untilIndexIdle(tiered.store('a'))
  const stubs = eventFiles(diskOf('a'))
  await whileDown(tiered, ['a'], fs => fs.flipBit(fileOf(0), 20, 0))
  await untilIndexIdle(tiered.store('a'))
  diskOf('a').flipBit(fileOf(10), 3, 0)
  const table = diskOf('a').paths.find(path => path.endsWith('.tags'))!
  const content = diskOf('a').contentOf(table)
  diskOf('a').flipBit(table, 10, 0)
  t.same(await scrub(tiered, 'a'), [])
  t.same(eventFiles(diskOf('a')), stubs)
  await untilIndexIdle(tiered.store('a'))
  t.ok(!diskOf('a').paths.includes(table) || diskOf('a').contentOf(table).equals(content))
  t.same(await source(tiered.store('a'), { from: 0, criteria: [{ tags: ['n=1'] }] }), ['1'])
})

t.test(
  'offloaded events can be read, transformed and fetched from a member with different segment boundaries',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY', p: 'PASSIVE_BACKUP' })
    const diskOf = (name: string) => tiered.nodes.node(name).disk.fs
    tiered.nodes.segmentBytes.set('p', 100_000)
    await tiered.restart('p')
    await tiered.fill(COUNT)
    await tiered.admin.updateContext(CONTEXT, AT_ONCE)
    await tiered.untilFiles({ a: '---E', s: 'EEEE', p: 'EEE' })
    const original = diskOf('s').contentOf(fileOf(20))
    tiered.nodes.crash('s')
    await tiered.restart('a')
    t.same(await eventually(() => tiered.read('a')), ALL)
    await beginApplying(tiered.store('a'), ERASURE)
    await until('the transformation is applied', () => isFinished(tiered.store('a')))
    t.same(await tiered.read('a'), ALL)
    t.match((await streamOf(tiered.store('a')))[3], /erased/)
    await tiered.admin.removeMember(CONTEXT, 's')
    await tiered.untilFiles({ a: 'EEEE' })
    t.ok(diskOf('a').contentOf(fileOf(20)).equals(original))
    t.same(await scrub(tiered, 'a'), [])
  }
)
