import t, { type Test } from 'tap'
import { RETENTION_TIME_PROPERTY } from '../../../src/cluster/index.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from './tiered-nodes.js'

const ALL = range(0, 35)

/** Forms a cluster in which node `a` has offloaded three segments of ten events to the SECONDARY `s`, which uses the given segment size. */
async function offloaded(t: Test, segmentBytes: number) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' })
  tiered.nodes.segmentBytes.set('s', segmentBytes)
  await tiered.restart('s')
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E' })
  await tiered.untilEvent(34, 's')
  return tiered
}

async function createAgain(tiered: TieredNodes, roles: Record<string, string>): Promise<void> {
  await tiered.admin.deleteContext(CONTEXT, { preserveEventStore: true })
  const members = Object.entries(roles).map(([node, role]) => ({ node, role }))
  await eventually(() => tiered.admin.createContext({ context: CONTEXT, roles: members }))
}

for (const segmentBytes of [40_000, 100_000, 1_000_000]) {
  t.test(
    `events are offloaded to and fetched back from a SECONDARY with segments of ${segmentBytes} bytes`,
    async t => {
      const tiered = await offloaded(t, segmentBytes)
      await tiered.restart('a')
      t.same(await eventually(() => tiered.read('a')), ALL)
      await tiered.admin.removeMember(CONTEXT, 's')
      await tiered.untilFiles({ a: 'EEEE', s: '' })
      t.same(await tiered.read('a'), ALL)
    }
  )
}

t.test(
  'a recreated context gets its old events from a SECONDARY with different segment boundaries',
  async t => {
    const tiered = await offloaded(t, 100_000)
    await createAgain(tiered, { a: 'PRIMARY', s: 'SECONDARY' })
    await until('the change has taken effect', () => tiered.nodes.isSettled)
    await until(
      's has all events',
      () => tiered.has('s') && !tiered.store('s').state.segments.retention.hasOffloaded
    )
    for (const name of ['a', 's']) t.same(await eventually(() => tiered.read(name)), ALL)
  }
)

t.test('a recreated context gets its old events from the preserved store of a former member', async t => {
  const tiered = await offloaded(t, 100_000)
  await createAgain(tiered, { a: 'PRIMARY' })
  await until('a has all events', () => tiered.has('a') && tiered.files('a') === 'EEEE')
  t.same(await eventually(() => tiered.read('a')), ALL)
  t.equal(tiered.files('s'), 'EEE', 'the preserved store stays complete')
})

t.test('a primary with different segment boundaries catches up while the SECONDARY is down', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY', s: 'SECONDARY' })
  const { nodes } = tiered
  nodes.segmentBytes.set('b', 40_000)
  await tiered.restart('b')
  await tiered.fill(15)
  await tiered.untilEvent(14, 'b')
  await checkpointed(nodes.node('b'), tiered.group)
  const ofB = nodes.crash('b')
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E', c: '---E' })
  await tiered.restart('a')
  const ofS = nodes.crash('s')
  nodes.crash('c')
  const { cluster } = await nodes.start('b', ofB)
  await tiered.fill(36)
  await tiered.untilEvent(35, 'b')
  t.match(await cluster.quarantine.list(), [{ reason: 'replaced', firstToken: 0, lastToken: 14 }])
  await nodes.start('s', ofS)
  t.same(await eventually(() => tiered.read('b')), range(0, 36))
})

t.test(
  'files that the leader has offloaded do not count as space for the segments that a primary lacks',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY', s: 'SECONDARY' })
    const { nodes } = tiered
    await tiered.fill(35)
    await tiered.untilEvent(34, 'b')
    await checkpointed(nodes.node('b'), tiered.group)
    const ofB = nodes.crash('b')
    await tiered.admin.updateContext(CONTEXT, AT_ONCE)
    await tiered.untilFiles({ a: '---E', c: '---E' })
    await tiered.admin.updateContext(CONTEXT, { [RETENTION_TIME_PROPERTY]: '30d' })
    await tiered.fill(65)
    for (const name of ['a', 'c']) await tiered.restart(name)
    ofB.fs.freeBytes = async () => 100_000
    await nodes.start('b', ofB)
    await until('b refuses the state', () =>
      /needs 1[78]\d{4} more bytes/.test(JSON.stringify(tiered.logged('state transfer failed')))
    )
    t.equal(tiered.files('b').length, 4)
  }
)
