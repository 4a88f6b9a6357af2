import t from 'tap'
import { importKeys } from '../../src/eventstore/core/state/key-values.js'
import { bucketForAggregate, KeyKind } from '../../src/eventstore/core/state/keys.js'
import { builtInSchema } from '../../src/eventstore/index.js'
import { type PinnedContext, PinnedState } from '../../src/eventstore/replica/backup/pinned-state.js'
import { MemoryKeyValueStore } from '../../src/storage/index.js'

t.test('the keys of two contexts are copied exactly, across chunks and batches', async t => {
  const [store, copy] = [new MemoryKeyValueStore(), new MemoryKeyValueStore()]
  await Promise.all([store.open(), copy.open()])
  const contexts = [1, 2].map(id => ({ group: id, keySpace: id, hold: () => () => {} }) as PinnedContext)
  const entries = contexts.flatMap(({ keySpace }) =>
    Array.from({ length: 3000 }, (_, i) => ({
      key: bucketForAggregate(KeyKind.aggregateRun, keySpace, `order-${i}`),
      value: Buffer.alloc(i === 100 ? 3_000_000 : i, i + keySpace)
    }))
  )
  const batch = store.batch()
  for (const { key, value } of entries) batch.put(key, value)
  await batch.write({ sync: true })

  const pinned = new PinnedState({ store, schema: builtInSchema() }, contexts, () => {})
  const chunks = []
  for await (const chunk of pinned.keys(async () => {})) chunks.push(chunk)
  t.same(
    chunks.map(({ group }) => group),
    [1, 1, 1, 1, 2, 2, 2, 2]
  )
  for (const { group, items } of chunks) await importKeys(copy, group, items)
  const copied = await copy.getMany(entries.map(({ key }) => key))
  t.ok(entries.every(({ value }, i) => copied[i]?.equals(value)))
})
