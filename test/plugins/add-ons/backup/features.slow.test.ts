import t, { type Test } from 'tap'
import { restoreIntoCluster } from '../../../../plugins/add-ons/backup/restore-into-cluster.js'
import { aggregateFeature, dcbFeature } from '../../../../src/eventstore/index.js'
import { createNodes, join, until } from '../../../cluster/memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { append } from '../../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../../eventstore/store-fixture.js'
import { contentOf, useEverything } from './all-features.js'
import { verifyDirectory } from './directory-backups.js'
import { BackupVolume, gapsIn } from './memory-backups.js'

const ROLES = { a: 'PRIMARY', active: 'ACTIVE_BACKUP', passive: 'PASSIVE_BACKUP' }

/** Backs up each node, and restores each backup both as a new cluster, which a second node joins, and into a running one. */
async function roundTrips(t: Test, tiered: TieredNodes, names: readonly string[]): Promise<void> {
  const expected = await contentOf(tiered.store('a'))
  const dcb = expected.dcb !== false
  t.match(expected, { schedules: { length: 2 }, streams: [{ segments: [{ position: Number }] }] })
  if (dcb) t.match(expected.dcb, [['tagged'], ['tagged'], { sequence: 7n }])
  else t.equal(expected.snapshots.length, 1)
  const volume = new BackupVolume()
  for (const name of names) {
    t.same(gapsIn(await volume.create(tiered.nodes.node(name), name)), [], `the backup of ${name} is current`)
    t.equal((await verifyDirectory(`/backups/${name}`, volume.fs)).exitCode, 0)

    const nodes = createNodes(t)
    nodes.extentBytes = tiered.nodes.extentBytes
    const first = await nodes.start('new', await volume.restore(name, 'new'))
    await restoreIntoCluster(await volume.restoreOptions(name, first.disk, { [CONTEXT]: 'copy' }))
    await eventually(() =>
      first.administration.createContext({ context: 'copy', replicationGroup: CONTEXT, dcbContext: dcb })
    )
    const second = await nodes.start('second')
    await eventually(() => join(second, first, []))
    await first.administration.setMember(CONTEXT, { node: 'second', role: 'PASSIVE_BACKUP' })
    await nodes.settled()
    for (const context of [CONTEXT, 'copy']) {
      for (const { eventStore, name: node } of [first, second]) {
        await until(
          `${node} has ${context}`,
          () =>
            eventStore.has(context) &&
            eventStore.get(context).feature(dcbFeature).isActive === dcb &&
            eventStore.knownHead(context) > tiered.store('a').lastToken()
        )
        t.same(
          await eventually(() => contentOf(eventStore.get(context))),
          expected,
          `${context} on ${node}, from ${name}`
        )
      }
      const store = first.eventStore.get(context)
      const unless = { from: expected.from, criteria: [{ tags: ['seat=added'] }] }
      if (dcb) t.equal(await append(store, [{ id: 'x', name: 'X', tags: [] }], unless), 'conflict')
      else
        await t.rejects(store.feature(aggregateFeature).append([event('long', 34)]), /AXONIQ-2000|sequence/i)
      t.equal(await nodes.append(context), tiered.store('a').lastToken() + 1)
    }
    await nodes.remove()
  }
}

for (const kind of ['classic', 'converted', 'DCB'] as const) {
  t.test(`a ${kind} context with offloaded segments can be restored from a backup of any role`, async t => {
    const roles = { ...ROLES, secondary: 'SECONDARY' }
    const tiered = await TieredNodes.form(t, roles, { dcb: kind === 'DCB' })
    await useEverything(tiered, kind)
    await tiered.admin.updateContext(CONTEXT, AT_ONCE)
    await until('segments are offloaded', () => tiered.files('a').startsWith('--'))
    await roundTrips(t, tiered, Object.keys(roles))
  })

  t.test(`a ${kind} context with deleted segments can be restored from a backup of any role`, async t => {
    const tiered = await TieredNodes.form(t, ROLES, { dcb: kind === 'DCB' })
    await useEverything(tiered, kind)
    await tiered.deleteFullSegments()
    await until('segments are deleted', () => tiered.store('a').firstToken() >= 30)
    await roundTrips(t, tiered, Object.keys(ROLES))
  })
}
