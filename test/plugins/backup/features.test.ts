import t, { type Test } from 'tap'
import { verifyCommand } from '../../../plugins/backup/commands/verify-command.js'
import { restoreIntoCluster } from '../../../plugins/backup/restore-into-cluster.js'
import {
  aggregateFeature,
  type ContextStore,
  dcbFeature,
  keyedSnapshotFeature,
  scheduleFeature,
  snapshotFeature,
  streamFeature,
  transformationFeature
} from '../../../src/eventstore/index.js'
import { createNodes, join, until } from '../../cluster/memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, TieredNodes } from '../../cluster/retention/tiered-nodes.js'
import { append, source } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { collect, transform } from '../../eventstore/transformations/transformation-fixture.js'
import { tagsRequest } from '../../support/dcb-messages.js'
import { streamProperties } from '../../support/stream-client.js'
import { BackupVolume, gapsIn } from './memory-backups.js'

const KEY = Buffer.from('key')
const IN_A_YEAR_MS = Date.now() + 365 * 86_400_000
const ROLES = { a: 'PRIMARY', active: 'ACTIVE_BACKUP', passive: 'PASSIVE_BACKUP' }

type Kind = 'classic' | 'converted' | 'DCB'

/** Fills a context with 35 events, and uses every feature of its kind. */
async function useEverything(tiered: TieredNodes, kind: Kind): Promise<void> {
  const store = tiered.store('a')
  const snapshots = store.feature(snapshotFeature)
  const schedules = store.feature(scheduleFeature)
  const streams = store.feature(streamFeature)
  const keyedSnapshots = store.feature(keyedSnapshotFeature)
  const dcb = store.feature(dcbFeature)
  await tiered.fill(35)
  if (kind !== 'DCB') {
    await transform(store, new Map([1, 34].map(n => [n, event('long', n, 1000 + n, 'transformed')])))
    await store.feature(transformationFeature).compact()
    await snapshots.append(event('long', 33))
  }
  if (kind === 'converted') await tiered.admin.convertContext(CONTEXT)
  if (kind !== 'classic') {
    await until('it is a DCB context', () => store.feature(dcbFeature).isActive)
    await append(store, [{ id: 'tagged', name: 'Tagged', tags: ['seat=1'] }])
    await dcb.tags.add(tagsRequest(35, ['seat=added']))
    await keyedSnapshots.add(KEY, { sequence: 7n, snapshot: Buffer.alloc(0) }, false)
  }
  await schedules.schedule(IN_A_YEAR_MS, event('reminder', 0))
  await streams.create('stream', streamProperties({ segments: 2 }))
  await streams.reset('stream', { $case: 'position', value: 32 })
  // This transformation stays open.
  if (kind !== 'DCB') await collect(store, new Map([[32, undefined]]))
}

/** Returns everything that clients can observe through those features. */
async function contentOf(store: ContextStore) {
  const snapshots = store.feature(snapshotFeature)
  const streams = store.feature(streamFeature)
  const transformations = store.feature(transformationFeature)
  const keyedSnapshots = store.feature(keyedSnapshotFeature)
  const from = store.firstToken()
  const tagged = (tag: string) => source(store, { from, criteria: [{ tags: [tag] }] })
  return {
    from,
    events: await streamOf(store, from),
    snapshots: await snapshots.list('long', 0, 100, 10),
    schedules: await store.state.stateOf(scheduleFeature).stored.due(Number.MAX_SAFE_INTEGER, 10),
    streams: await streams.list(),
    transformations: JSON.stringify(await transformations.list()),
    dcb: store.feature(dcbFeature).isActive && [
      await tagged('seat=1'),
      await tagged('seat=added'),
      await keyedSnapshots.last(KEY)
    ]
  }
}

/** Backs up each node, and restores each backup both as a new cluster, which a second node joins, and into a running one. */
async function roundTrips(t: Test, tiered: TieredNodes, names: readonly string[]): Promise<void> {
  const expected = await contentOf(tiered.store('a'))
  const dcb = expected.dcb !== false
  t.match(expected, { schedules: { length: 1 }, streams: [{ segments: [{ position: Number }] }] })
  if (dcb) t.match(expected.dcb, [['tagged'], ['tagged'], { sequence: 7n }])
  else t.equal(expected.snapshots.length, 1)
  const volume = new BackupVolume()
  for (const name of names) {
    t.same(gapsIn(await volume.create(tiered.nodes.node(name), name)), [], `the backup of ${name} is current`)
    t.equal((await verifyCommand(`/backups/${name}`, volume.fs)).exitCode, 0)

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
