import t from 'tap'
import { snapshotSource } from '../../../../plugins/add-ons/search/sources.js'
import { aggregateFeature, snapshotFeature } from '../../../../src/eventstore/index.js'
import { event } from '../../../eventstore/store-fixture.js'
import { GroupHistory, Member } from '../../../eventstore/transfer-fixture.js'
import { disk } from '../../../eventstore/transfer-pair.js'

t.test('a live search fails when too many new snapshots are pending', async t => {
  const member = await Member.open(disk(new GroupHistory(), {}))
  t.teardown(() => member.close())
  const aggregates = member.store.feature(aggregateFeature)
  const snapshots = member.store.feature(snapshotFeature)
  const store = async (...ids: string[]) => {
    await aggregates.append(ids.map(id => event(id, 0)))
    for (const id of ids) await snapshots.append(event(id, 0))
  }
  const source = snapshotSource(member.store, {}, 1)
  t.equal((await source.next()).value, 'caughtUp')
  await store('a')
  t.match((await source.next()).value, { firstToken: 0 })
  t.equal((await source.next()).value, 'caughtUp')
  await store('b', 'c')
  await t.rejects(source.next(), { code: 'AXONIQ-2002' })

  const id = 'x'.repeat(1000)
  const ofLongId = snapshotSource(member.store, { aggregateId: id }, 2)
  t.equal((await ofLongId.next()).value, 'caughtUp')
  await store(id)
  await t.rejects(ofLongId.next(), { code: 'AXONIQ-2002' }, 'a long identifier counts several times')
})
