import t from 'tap'
import { purgeRange } from '../../src/eventstore/core/state/purge.js'
import { SegmentManifest } from '../../src/eventstore/core/state/segment-manifest.js'
import { type KeyValueBatch, MemoryKeyValueStore } from '../../src/storage/index.js'

class UnreadableStore extends MemoryKeyValueStore {
  batches = 0

  override batch(): KeyValueBatch {
    this.batches++
    return super.batch()
  }

  override iterate(): never {
    throw new Error('EIO')
  }
}

// An open batch prevents the engine from being reopened, which is the last step of an erasure.
t.test('a read error leaves no batch open', async t => {
  const store = new UnreadableStore()
  await store.open()
  await t.rejects(purgeRange(store, { gte: Buffer.of(1), lt: Buffer.of(2) }), /EIO/)
  await t.rejects(SegmentManifest.create(store, 1, []), /EIO/)
  t.equal(store.batches, 0)
})
