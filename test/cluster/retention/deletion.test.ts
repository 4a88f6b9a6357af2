import t from 'tap'
import { RETENTION_TIME } from '../../../src/cluster/index.js'
import { append, source } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { until } from '../memory/memory-nodes.js'
import { CONTEXT, DELETING, eventually, range, TieredNodes } from './tiered-nodes.js'

t.test('deleted events leave all members, and sequence numbers still count them', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP', b: '' })
  await tiered.fill(15)
  await tiered.untilFiles({ p: 'EE' })
  await tiered.restart('p')
  const disk = tiered.nodes.crash('p')
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, DELETING)
  await tiered.untilFiles({ a: 'E' })
  await tiered.restart('a')
  await t.rejects(tiered.store('a').parts.aggregates.append([event('long', 0)]), { code: 'AXONIQ-2000' })
  await t.rejects(tiered.read('a'), /deleted the events of aggregate long before sequence number 30/)
  t.equal(await tiered.store('a').tokenAt(0), 30)
  await tiered.nodes.start('p', disk)
  await tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PRIMARY' })
  await tiered.fill(36)
  await tiered.untilEvent(35, 'a', 'b', 'p')
  for (const name of ['a', 'b', 'p']) {
    t.same(await eventually(() => tiered.read(name, 30)), range(30, 36))
    t.equal(tiered.store(name).firstToken(), 30)
    await tiered.untilFiles({ [name]: 'E' })
  }
})

t.test('nothing is deleted before all members know retention, and a backup keeps its files', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const { eventStore } = tiered.nodes.node('a')
  const store = tiered.store('a')
  const { rules } = store.state
  await tiered.fill(35)
  await t.rejects(tiered.admin.updateContext(CONTEXT, { ...DELETING, [RETENTION_TIME]: '6M' }), /such as 30d/)
  store.state.rules = 2
  await tiered.admin.updateContext(CONTEXT, DELETING)
  await tiered.untilProblem('a', /update and start all/)
  const pinned = await eventStore.checkpointer.between(() => eventStore.pin([store.options]))
  store.state.rules = rules
  await until('the events are deleted', () => eventStore.durableRange(tiered.group).firstToken === 30)
  t.equal(tiered.files('a'), 'EEEE')
  await pinned.close()
  await tiered.untilFiles({ a: 'E' })
})

t.test(
  'a deleted event breaks no condition on any member, whether its file is still there or not',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP' }, { dcb: true })
    await tiered.fill(35)
    await tiered.untilFiles({ p: 'EEEE' })
    tiered.store('p').state.segments.old.hold()
    await tiered.admin.updateContext(CONTEXT, DELETING)
    await tiered.untilFiles({ a: 'E' })
    const unless = (tag: string) =>
      append(tiered.store('a'), [{ id: 'new', name: 'Counted', tags: [tag] }], {
        from: 0,
        criteria: [{ tags: [tag] }]
      })
    t.same([await unless('n=30'), await unless('n=29')], ['conflict', 35])
    await tiered.restart('a')
    await tiered.untilEvent(35, 'a', 'p')
    const selection = { from: 0, criteria: [{ tags: ['n=29'] }, { tags: ['n=30'] }] }
    for (const name of ['a', 'p'])
      t.same(await eventually(() => source(tiered.store(name), selection)), ['30', 'new'])
  }
)

t.test('after a conversion to DCB, an aggregate whose events are all deleted goes on counting', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const { aggregates } = tiered.store('a').parts
  await tiered.fill(10)
  await aggregates.append([event('other', 0, 0, 'x'.repeat(10_000))])
  await tiered.admin.convertContext(CONTEXT)
  await tiered.admin.updateContext(CONTEXT, DELETING)
  await until(
    'the events are deleted',
    () => tiered.store('a').isDcb && tiered.store('a').firstToken() === 10
  )
  t.equal(await aggregates.highestSequence('long'), 9)
  await t.rejects(aggregates.append([event('long', 0)]), { code: 'AXONIQ-2000' })
  await t.resolves(aggregates.append([event('long', 10)]))
})
