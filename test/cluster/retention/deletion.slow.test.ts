import t from 'tap'
import { DELETED_EVENTS_PROPERTY, RETENTION_TIME_PROPERTY } from '../../../src/cluster/index.js'
import { aggregateFeature, dcbFeature } from '../../../src/eventstore/index.js'
import { append, source } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { until } from '../memory/memory-nodes.js'
import {
  CONTEXT,
  DELETING,
  DELETING_AT_ONCE,
  eventually,
  HOUR_MS,
  range,
  TieredNodes
} from './tiered-nodes.js'

t.test('deleted events are removed from all members, but still count towards sequence numbers', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP', b: '' })
  await tiered.fill(15)
  await tiered.untilFiles({ p: 'EE' })
  await tiered.restart('p')
  const disk = tiered.nodes.crash('p')
  await tiered.fill(35)
  await tiered.deleteFullSegments()
  await tiered.untilFiles({ a: 'E' })
  await tiered.restart('a')
  await t.rejects(
    tiered
      .store('a')
      .feature(aggregateFeature)
      .append([event('long', 0)]),
    { code: 'AXONIQ-2000' }
  )
  await t.rejects(tiered.read('a'), /deleted the events of aggregate long before sequence number 30/)
  t.equal(await tiered.store('a').tokenAt(0), 30)
  await tiered.nodes.start('p', disk)
  await tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PRIMARY' })
  await tiered.fill(36)
  await tiered.untilEvent(35, 'a', 'b', 'p')
  for (const name of ['a', 'b', 'p']) {
    t.same(await eventually(() => tiered.read(name, 30)), range(30, 36))
    t.equal(tiered.store(name).firstToken(), 30)
    await tiered.untilFiles({ [name]: 'EE' })
  }
})

t.test('nothing is deleted until all members support it, and files pinned by a backup are kept', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const { eventStore } = tiered.nodes.node('a')
  const store = tiered.store('a')
  const { featureVersion: rules } = store.state
  await tiered.fill(35)
  await t.rejects(
    tiered.admin.updateContext(CONTEXT, { ...DELETING, [RETENTION_TIME_PROPERTY]: '6M' }),
    /such as 30d/
  )
  await tiered.ageFullSegments()
  store.state.featureVersion = 3
  await tiered.admin.updateContext(CONTEXT, DELETING)
  await tiered.untilProblem('a', /suspended.*earlier release.*Upgrade and start all/)
  tiered.nodes.clocks.pass(HOUR_MS)
  await tiered.untilRounds(2)
  t.same([store.firstToken(), store.state.segments.activeSegment], [0, 30])
  const pinned = await eventStore.checkpointer.runExclusive(() => eventStore.pin([store.options]))
  store.state.featureVersion = rules
  await until('the events are deleted', () => eventStore.durableRange(tiered.group).firstToken === 30)
  t.equal(tiered.files('a'), 'EEEE')
  await pinned.close()
  await tiered.untilFiles({ a: 'E' })
})

t.test(
  'a deleted event violates conditions and fails reads on every member, whether or not its file still exists',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP' }, { dcb: true })
    await tiered.fill(35)
    await tiered.untilFiles({ p: 'EEEE' })
    tiered.store('p').state.segments.retention.hold()
    await tiered.deleteFullSegments()
    await tiered.untilFiles({ a: 'E' })
    const unless = (tag: string) =>
      append(tiered.store('a'), [{ id: 'new', name: 'Counted', tags: [tag] }], {
        from: 0,
        criteria: [{ tags: [tag] }]
      })
    t.same([await unless('n=30'), await unless('n=29'), await unless('n=99')], ['conflict', 'conflict', 35])
    await tiered.restart('a')
    await tiered.untilEvent(35, 'a', 'p')
    const read = (name: string, tag: string) =>
      source(tiered.store(name), { from: 0, criteria: [{ tags: [tag] }, { tags: ['n=30'] }] })
    for (const name of ['a', 'p']) {
      t.same(await eventually(() => read(name, 'n=99')), ['30', 'new'])
      await t.rejects(read(name, 'n=29'), /deleted events of context orders.*Read from position 30/)
    }
    await tiered.admin.updateContext(CONTEXT, { [DELETED_EVENTS_PROPERTY]: 'ignore' })
    for (const name of ['a', 'p']) t.same(await eventually(() => read(name, 'n=29')), ['30'])
  }
)

t.test(
  'after a conversion to DCB, an aggregate whose events are all deleted keeps its sequence number',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    const aggregates = tiered.store('a').feature(aggregateFeature)
    await tiered.fill(10)
    await aggregates.append([event('other', 0, 0, 'x'.repeat(10_000))])
    await tiered.admin.convertContext(CONTEXT)
    await tiered.deleteFullSegments()
    await until(
      'the events are deleted',
      () => tiered.store('a').feature(dcbFeature).isActive && tiered.store('a').firstToken() === 10
    )
    t.equal(await aggregates.highestSequence('long'), 9)
    await t.rejects(aggregates.append([event('long', 0)]), { code: 'AXONIQ-2000' })
    await t.resolves(aggregates.append([event('long', 10)]))
  }
)

t.test(
  'a context whose events are all deleted can restart, gain a member, and be restored from a preserved store',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', p: 'PASSIVE_BACKUP', b: '' }, { dcb: true })
    await tiered.fill(3)
    await tiered.admin.updateContext(CONTEXT, DELETING_AT_ONCE)
    await tiered.untilFiles({ a: '' })
    await tiered.admin.updateContext(CONTEXT, { [RETENTION_TIME_PROPERTY]: '' })
    await tiered.restart('a')
    await tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PASSIVE_BACKUP' })
    const check = async () => {
      await tiered.nodes.settled()
      for (const name of ['a', 'p', 'b']) {
        await until(
          `${name} has applied the deletion`,
          () => tiered.has(name) && tiered.store(name).firstToken() === 3
        )
        t.equal(tiered.store(name).lastToken(), 2)
        await until(`${name} rejects the read`, () =>
          source(tiered.store(name), { from: 0, criteria: [{ tags: ['n=1'] }] }).then(
            () => false,
            ({ code }) => code === 'AXONIQ-9000'
          )
        )
      }
    }
    await check()
    await tiered.untilFiles({ p: '', b: '' })
    const { roles } = tiered.admin.contexts().find(({ context }) => context === CONTEXT)!
    await tiered.admin.deleteContext(CONTEXT, { preserveEventStore: true })
    await eventually(() => tiered.admin.createContext({ context: CONTEXT, roles, dcbContext: true }))
    await check()
    await tiered.fill(4)
    await tiered.untilEvent(3, 'a', 'p', 'b')
  }
)
