import t, { type Test } from 'tap'
import { DELETED_EVENTS_PROPERTY } from '../../../src/cluster/index.js'
import { aggregateFeature, dcbFeature, streamFeature } from '../../../src/eventstore/index.js'
import { sleep } from '../../../src/kernel/index.js'
import { writeFileAndSync } from '../../../src/storage/segments/format/segment-stub.js'
import { append, source } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { connectTo } from '../../eventstore/streams/stream-fixture.js'
import { streamProperties } from '../../support/stream-client.js'
import { until, withoutJournal } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import {
  AT_ONCE,
  CONTEXT,
  DELETING,
  DELETING_AT_ONCE,
  eventually,
  range,
  TieredNodes
} from './tiered-nodes.js'

const ALL = range(0, 35)

/** Forms a cluster in which node `a` has offloaded three segments to the SECONDARY `s`. */
async function offloaded(t: Test, others: Record<string, string> = {}, options = {}): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY', ...others }, options)
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E', s: 'EEEE' })
  return tiered
}

t.test('old events are read from the SECONDARY, and reads wait while it restarts', async t => {
  const tiered = await offloaded(t)
  const { nodes } = tiered
  const disk = nodes.crash('s')
  await tiered.restart('a')
  await tiered.untilProblem('a', /No SECONDARY is connected.*Start s/)
  await until('the health report names the SECONDARY', () =>
    tiered.admin.health().findings.some(({ meaning }) => /s is a SECONDARY of orders/.test(meaning))
  )
  const waiting = range(0, 40).map(() => tiered.read('a'))
  await until(
    'more reads are waiting than there are slots',
    () => nodes.node('a').cluster.retention.reads.stats.active >= 40
  )
  await t.rejects(
    tiered
      .store('a')
      .feature(aggregateFeature)
      .append([event('long', 3)]),
    { code: 'AXONIQ-2000' }
  )
  await tiered.fill(65)
  t.same(await tiered.read('a', 30), range(30, 65), 'reads of newer events do not wait')
  await tiered.untilProblem('a', /from token 30 onward cannot be offloaded until SECONDARY s confirms/)
  t.equal(tiered.files('a'), '---EEEE')
  await nodes.start('s', disk)
  t.same(new Set((await Promise.all(waiting)).map(String)), new Set([String(ALL)]))
  t.equal(await tiered.store('a').tokenAt(1005), 5)
  t.equal(tiered.store('a').firstToken(), 0)
  await tiered.untilFiles({ a: '------E' })
})

t.test('a read stops waiting for the SECONDARY once other calls to its context need its memory', async t => {
  const tiered = await offloaded(t)
  const { nodes } = tiered
  nodes.crash('s')
  await tiered.restart('a')
  nodes.contextsShortOfMemory.add('another')
  const { stats } = nodes.node('a').cluster.retention.reads
  const waiting = tiered.read('a')
  await until('the read is waiting', () => stats.active > 0)
  await sleep(virtualTime, 2000)
  t.ok(stats.active > 0, "another context's shortage does not end the wait")
  const startMs = virtualTime.monotonicMs()
  nodes.contextsShortOfMemory.add(CONTEXT)
  await t.rejects(waiting, { code: 'AXONIQ-7000' })
  t.ok(virtualTime.monotonicMs() - startMs < 1000)
})

t.test('a segment is not offloaded while its copy on any SECONDARY is corrupt', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY', t: 'SECONDARY' })
  await tiered.fill(35)
  await tiered.untilFiles({ t: 'EEEE' })
  // Otherwise the node would repair the file immediately.
  tiered.nodes.node('t').cluster.repair.stop()
  tiered.nodes.node('t').disk.fs.flipBit('/events/orders/00000000000000000010.events', 30_000, 1)
  await tiered.admin.updateContext(CONTEXT, DELETING_AT_ONCE)
  await tiered.untilProblem('a', /SECONDARY t .*corrupt/)
  t.same(
    [tiered.files('a'), tiered.files('s')],
    ['-EEE', 'EEEE'],
    'with a SECONDARY, nothing is deleted either'
  )
})

t.test('events that are corrupt on one SECONDARY are read and fetched from the other', async t => {
  const tiered = await offloaded(t, { t: 'SECONDARY' })
  tiered.nodes.node('s').disk.fs.flipBit('/events/orders/00000000000000000000.events', 30_000, 1)
  tiered.nodes.node('t').disk.fs.flipBit('/events/orders/00000000000000000010.events', 30_000, 1)
  t.same(await tiered.read('a'), ALL)
  await tiered.restart('a')
  await eventually(() => tiered.admin.setMember(CONTEXT, { node: 's', role: 'PASSIVE_BACKUP' }))
  await tiered.admin.setMember(CONTEXT, { node: 't', role: 'PASSIVE_BACKUP' })
  await tiered.untilFiles({ a: 'EEEE' })
})

t.test(
  "applying an append does not check its condition against events that have expired since the leader's check",
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' }, { dcb: true })
    await tiered.admin.updateContext(CONTEXT, AT_ONCE)
    const store = tiered.store('a')
    const propose = store.propose.bind(store)
    store.propose = async entry => {
      store.propose = propose
      await tiered.fill(15)
      await tiered.untilFiles({ a: '-E' })
      const outcome = await propose(entry)
      t.same(outcome, { conflict: 9, isUnchecked: true })
      return outcome
    }
    const unless = { from: 0, criteria: [{ tags: ['n=99'] }] }
    t.equal(
      await append(store, [{ id: 'late', name: 'Late', tags: [] }], unless),
      15,
      'the leader checks again'
    )
  }
)

t.test('the last SECONDARY, if dead, is removed only after it has returned its events', async t => {
  const tiered = await offloaded(t, {}, { secondaryTimeoutMs: 0 })
  const disk = tiered.nodes.crash('s')
  await tiered.admin.removeNode('s')
  await tiered.untilProblem('a', /Events 20 to 29 .* were offloaded from this node.*s: it is not connected/)
  await t.rejects(tiered.read('a'), { code: 'AXONIQ-7000', message: /Start a SECONDARY/ })
  await until('the removal is waiting', () => /fetch the old events of s/.test(tiered.waitsFor))
  await tiered.nodes.start('s', disk)
  await tiered.untilFiles({ s: '' })
  t.equal(tiered.files('a'), 'EEEE')
  t.same(await tiered.read('a'), ALL)
})

t.test('the only primary, removed and added again, is rebuilt once another node can lead', async t => {
  const tiered = await offloaded(t)
  const { nodes, admin } = tiered
  await admin.setMember(CONTEXT, { node: 's', role: 'PASSIVE_BACKUP' })
  await tiered.untilFiles({ a: 'EEEE' })
  await nodes.settled()
  const disk = nodes.crash('s')
  await admin.setMember(CONTEXT, { node: 's', role: 'PRIMARY' })
  await admin.removeMember(CONTEXT, 'a')
  await admin.setMember(CONTEXT, { node: 'a', role: 'PRIMARY' })
  await admin.removeMember(CONTEXT, 's')
  await until('the status asks for another primary', () =>
    admin.health().findings.some(({ remedy }) => /Make a node other than a a PRIMARY/.test(remedy))
  )
  // Both nodes now have an old member with old events, which is in the way of their new member.
  await admin.setMember(CONTEXT, { node: 's', role: 'PRIMARY' })
  await nodes.start('s', disk)
  await nodes.settled()
  await tiered.untilFiles({ a: 'EEEE', s: 'EEEE' })
  t.same(await tiered.read('a'), ALL)
})

t.test(
  'a SECONDARY that is removed and added again keeps its files while a primary has no space for them',
  async t => {
    const tiered = await offloaded(t)
    const { fs } = tiered.nodes.node('a').disk
    fs.freeBytes = async () => 50_000
    await tiered.admin.removeMember(CONTEXT, 's')
    await tiered.admin.setMember(CONTEXT, { node: 's', role: 'SECONDARY' })
    await tiered.untilProblem('a', /not have enough free space for the offloaded events/)
    t.equal(tiered.files('s'), 'EEEE')
    fs.freeBytes = async () => 1e9
    await until('the change has taken effect', () => tiered.nodes.isSettled)
    await tiered.untilFiles({ a: '---E', s: 'EEEE' })
    t.same(await tiered.read('a'), ALL)
  }
)

t.test('a new primary gets stubs, and a new SECONDARY takes over from the old one', async t => {
  const tiered = await offloaded(t, { b: '', t: '' })
  const { nodes } = tiered
  const disk = nodes.crash('s')
  await tiered.restart('a')
  await tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PRIMARY' })
  await tiered.admin.setMember(CONTEXT, { node: 't', role: 'SECONDARY' })
  await tiered.admin.removeMember(CONTEXT, 's')
  await tiered.untilFiles({ b: '---E', t: '---E' })
  await nodes.start('s', disk)
  await tiered.untilFiles({ s: '' })
  t.same(
    ['a', 'b', 't'].map(name => tiered.files(name)),
    ['---E', '---E', 'EEEE']
  )
  t.same(await eventually(() => tiered.read('b')), ALL)
})

t.test('a SECONDARY that has lost its disk gets the old events from a backup node', async t => {
  const tiered = await offloaded(t, { p: 'PASSIVE_BACKUP' })
  await tiered.untilFiles({ p: 'EEEE' })
  tiered.nodes.crash('s')
  await tiered.restart('a')
  t.same(await tiered.read('a'), ALL)
  await tiered.admin.removeMember(CONTEXT, 'p')
  await tiered.joinEmpty('s')
  await tiered.untilFiles({ p: '', s: 'EEEE', a: '---E' })
  t.same(await tiered.read('a'), ALL)
})

t.test('a primary and a SECONDARY can swap roles', async t => {
  const tiered = await offloaded(t)
  await tiered.admin.setMember(CONTEXT, { node: 's', role: 'PRIMARY' })
  await tiered.admin.setMember(CONTEXT, { node: 'a', role: 'SECONDARY' })
  await tiered.untilFiles({ a: 'EEEE', s: '---E' })
  t.same(await eventually(() => tiered.read('s')), ALL)
})

t.test('conditions see offloaded events, even on a leader that never stored them', async t => {
  const tiered = await offloaded(t, { b: '' }, { dcb: true })
  await until('the tags are indexed', () => !tiered.store('a').feature(dcbFeature).indexStats.isBusy)
  const disk = tiered.nodes.crash('s')
  await tiered.restart('a')
  const again = [{ id: 'again', name: 'Counted', tags: [] }]
  t.equal(
    await append(tiered.store('a'), again, { from: 0, criteria: [{ tags: ['n=3'] }] }),
    'conflict',
    'the tag tables open and serve the check without the SECONDARY'
  )
  await tiered.nodes.start('s', disk)
  await tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PRIMARY' })
  await tiered.admin.removeMember(CONTEXT, 'a')
  await tiered.untilFiles({ a: '', b: '---E' })
  const unless = (from: number) =>
    eventually(() =>
      append(tiered.store('b'), [{ id: 'new', name: 'Counted', tags: ['n=3'] }], {
        from,
        criteria: [{ tags: ['n=3'] }]
      })
    )
  t.same([await unless(0), await unless(4)], ['conflict', 35])
  await tiered.untilEvent(35, 's')
  for (const name of ['b', 's'])
    t.same(await eventually(() => source(tiered.store(name), { from: 0, criteria: [{ tags: ['n=3'] }] })), [
      '3',
      'new'
    ])
})

t.test('the events of a lost SECONDARY can be abandoned', async t => {
  const tiered = await offloaded(t, {}, { secondaryTimeoutMs: 0 })
  await tiered.ageFullSegments()
  tiered.nodes.crash('s')
  await tiered.admin.removeNode('s')
  await tiered.admin.updateContext(CONTEXT, DELETING)
  const { retention } = tiered.nodes.node('a').cluster
  await tiered.passHoursUntil('the status gives the remedy', () =>
    /cannot be read.*-prop event.deleted-events=ignore/.test(retention.status()[0]?.problem ?? '')
  )
  t.equal(tiered.store('a').firstToken(), 0)
  await tiered.admin.updateContext(CONTEXT, { [DELETED_EVENTS_PROPERTY]: 'ignore' })
  await tiered.untilDeleted(30)
  await until('the removal has taken effect', () => tiered.nodes.isSettled)
  await tiered.untilFiles({ a: 'E' })
  t.same(await tiered.read('a', 30), range(30, 35))
})

t.test('the only SECONDARY keeps its events when it loses its journal', async t => {
  const tiered = await offloaded(t)
  await tiered.nodes.start('s', await withoutJournal(tiered.nodes, 's'))
  await tiered.fill(45)
  await tiered.untilFiles({ a: '----E', s: 'EEEEE' })
  t.same(await tiered.read('a'), range(0, 45))
})

t.test(
  'the only active backup can be replaced even though a new leader cannot commit without it',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY', k: 'ACTIVE_BACKUP' })
    await tiered.fill(5)
    const disk = await withoutJournal(tiered.nodes, 'k')
    await tiered.restart('a')
    await tiered.nodes.start('k', disk)
    await until('the cluster is healthy', () => tiered.admin.health().severity === 'works')
    await tiered.fill(6)
    t.same(await tiered.read('a'), range(0, 6))
  }
)

t.test('a wiped SECONDARY reports its missing events, and accepts files from a backup', async t => {
  const tiered = await offloaded(t, {}, { secondaryTimeoutMs: 0 })
  const { fs: backup } = tiered.nodes.crash('s')
  await tiered.restart('a')
  await tiered.joinEmpty('s')
  await tiered.untilProblem('s', /were offloaded from this node.*no other member/)
  const isMissed = () =>
    tiered.nodes
      .node('a')
      .administration.health()
      .findings.some(({ kind }) => kind === 'oldEventsMissing')
  await until('the health report shows that old events are missing', isMissed)
  for (const path of backup.paths.filter(path => path.endsWith('.events')))
    await writeFileAndSync(tiered.nodes.node('s').disk.fs, path.replace('orders/', 'orders/restored/'), [
      backup.contentOf(path)
    ])
  await tiered.untilFiles({ s: 'EEEE' })
  await until('the finding is gone', () => !isMissed())
  t.same(await eventually(() => tiered.read('a')), ALL)
})

t.test('a persistent stream delivers offloaded events, and starts after deleted ones', async t => {
  const tiered = await offloaded(t)
  const store = tiered.store('a')
  const tokensOf = async (id: string) => {
    const client = connectTo(store, id)
    await until('the stream has reached the head', () => client.tokens.includes(34))
    return client.tokens
  }
  for (const id of ['early', 'late'])
    await store.feature(streamFeature).create(id, streamProperties({ segments: 1 }))
  t.same(await tokensOf('early'), ALL)
  await tiered.ageFullSegments()
  await tiered.admin.updateContext(CONTEXT, DELETING)
  await tiered.admin.removeMember(CONTEXT, 's')
  await tiered.untilDeleted(30)
  await tiered.untilFiles({ a: 'E' })
  t.same(await tokensOf('late'), range(30, 35))
})
