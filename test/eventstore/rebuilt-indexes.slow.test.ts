import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { KeyKind } from '../../src/eventstore/core/state/keys.js'
import { purgeRange } from '../../src/eventstore/core/state/purge.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { NO_REPAIR_SOURCES } from '../../src/eventstore/replica/integrity/repairable-files.js'
import { type KeyValueBatch, MemoryKeyValueStore, NodeFileSystem } from '../../src/storage/index.js'
import type { FaultyFileSystem } from '../../src/storage/testing.js'
import { event, StoreFixture, type StoreFixtureOptions } from './store-fixture.js'
import { GROUP, Member, runWorkload } from './transfer-fixture.js'
import { assertSameContent, pair } from './transfer-pair.js'

const AGGREGATES = 400
const BATCH_BYTES_MAX = 16 * 1024

/** Rejects large batches, as real storage engines do. */
class BoundedStore extends MemoryKeyValueStore {
  override batch(): KeyValueBatch {
    const batch = super.batch()
    const put = batch.put.bind(batch)
    let bytes = 0
    batch.put = (key, value) => {
      bytes += key.length + value.length
      if (bytes > BATCH_BYTES_MAX) throw new RangeError(`a batch has at most ${BATCH_BYTES_MAX} bytes`)
      put(key, value)
    }
    return batch
  }
}

t.test('rebuilds the indexes of a lost state, regardless of the number of events', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-rebuilt-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const failures: unknown[] = []
  const options: StoreFixtureOptions = {
    fs: new NodeFileSystem(),
    store: new MemoryKeyValueStore(),
    directory,
    event: { segmentBytesMax: 16 * 1024, extentBytes: 4 * 1024, takeOverUnknown: true },
    onFatal: error => failures.push(error)
  }
  const before = await StoreFixture.open(options)
  for (let i = 0; i < AGGREGATES; i++)
    await before.store.feature(aggregateFeature).append([event(`aggregate ${i}`, 0)])
  for (let i = 0; i < AGGREGATES; i += 2)
    await before.store.feature(aggregateFeature).append([event(`aggregate ${i}`, 1)])
  await before.eventStore.close()
  rmSync(join(directory, 'log'), { recursive: true })

  const store = new BoundedStore()
  for (let life = 0; life < 2; life++) {
    const node = await StoreFixture.open({ ...options, store })
    await node.eventStore.checkpointer.run()
    for (let i = 0; i < AGGREGATES; i++) {
      const count = i % 2 === 0 ? 2 + life : 1
      if ((await node.readAggregate(`aggregate ${i}`)).length !== count) t.fail(`events of aggregate ${i}`)
    }
    t.equal(await node.store.feature(aggregateFeature).highestSequence('aggregate 1'), 0)
    for (let i = 0; i < AGGREGATES; i += 2) {
      await node.store.feature(aggregateFeature).append([event(`aggregate ${i}`, 2 + life)])
      if (i % 40 === 0) await node.eventStore.checkpointer.run()
    }
    await node.eventStore.close()
  }
  t.same(failures, [])
})

t.test(
  'a corrupt segment whose index must be rebuilt keeps the context closed until it is repaired',
  async t => {
    const { history, leader, options } = await pair()
    await runWorkload(leader, 60)
    await (await Member.open({ ...options, known: history.lastIndex })).close()
    await options.store.open()
    await purgeRange(options.store, {
      gte: Buffer.of(KeyKind.extentMarker),
      lt: Buffer.of(KeyKind.extentMarker + 1)
    })
    const fs = options.fs as FaultyFileSystem
    fs.zero(fs.paths[0]!, 2000, 100)

    const member = await Member.open(options)
    const { integrity, corruptContexts } = member.eventStore
    t.match(corruptContexts.get('default'), /is corrupt/)
    t.match(integrity.corrupt, [{ isClosed: true, segments: [{ segment: 0 }] }])
    const context = { name: 'default', group: GROUP }
    await t.rejects(integrity.acceptLoss(context), /the index of event segment 0 of default is missing/)
    member.manager.repairSources = () => ({
      ...NO_REPAIR_SOURCES,
      records: [leader.store.state.segments.integrity.source]
    })
    await integrity.repairNow(context)
    await assertSameContent(t, leader, member, 'after the repair')
  }
)
