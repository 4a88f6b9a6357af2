import t from 'tap'
import { StorageFullError } from '../../../src/storage/index.js'
import { Gate } from '../../cluster/memory/gate.js'
import { eventually, fixture, MIB, put, ROWS } from './support/engine-store-fixture.js'

async function keysOf(iteration: AsyncIterable<readonly [Buffer, Buffer]>): Promise<string[]> {
  const keys: string[] = []
  for await (const [key] of iteration) keys.push(String(key))
  return keys
}

/** Lets `eraseKeyTraces` get as far as it can. */
const tick = () => new Promise(resolve => setImmediate(resolve))

t.test(
  'eraseKeyTraces reopens the engine once all iterators are closed, and later calls keep their order',
  async t => {
    const { store, engines } = fixture(t, { drainMs: 600_000 })
    await store.open()
    await put(store, 'row-1')
    const open = store.iterate(ROWS)
    const erasing = store.eraseKeyTraces()
    await tick()
    const before = store.iterate(ROWS)
    const unread = store.iterate(ROWS)[Symbol.asyncIterator]()
    const writing = put(store, 'row-2')
    t.equal(String(await store.get(Buffer.from('row-1'))), 'x', 'point reads continue')
    t.equal(engines.length, 1)
    t.same(await keysOf(open), ['row-1'])
    t.ok(await erasing)
    await writing
    t.same(await keysOf(before), ['row-1'], 'an iterator sees a snapshot from the time of the call')
    t.same(await keysOf(store.iterate(ROWS)), ['row-1', 'row-2'])
    await unread.return!()
    t.equal(store.openIterators, 0)
    t.same(
      engines.map(({ isClosed, writes }) => [isClosed, writes]),
      [
        [true, 1],
        [false, 1]
      ]
    )
  }
)

t.test(
  'a long-lived iterator, an open batch or a nearly full disk postpones eraseKeyTraces, and no call fails',
  async t => {
    const { store, engines, disk } = fixture(t, { drainMs: 1 })
    await store.open()
    const open = store.iterate(ROWS)
    const erasing = store.eraseKeyTraces()
    await tick()
    const writing = put(store, 'row-1')
    t.notOk(await erasing)
    await writing
    t.same(await keysOf(open), [])
    const batch = store.batch()
    t.notOk(await store.eraseKeyTraces())
    batch.discard()
    disk.freeBytes = MIB
    t.notOk(await store.eraseKeyTraces())
    t.equal(engines.length, 1)
    disk.freeBytes = 1024 * MIB
    t.ok(await store.eraseKeyTraces())
    t.same(await keysOf(store.iterate(ROWS)), ['row-1'])
  }
)

t.test(
  'if the disk fills up while the engine is closed, the store recovers as it does after a failed write',
  async t => {
    const { store, disk } = fixture(t)
    await store.open()
    disk.openError = new StorageFullError('no space')
    await t.rejects(store.eraseKeyTraces(), StorageFullError)
    delete disk.openError
    t.throws(() => store.batch(), StorageFullError)
    await eventually(() => store.writeFailure === undefined)
    await put(store, 'row-1')
    t.same(await keysOf(store.iterate(ROWS)), ['row-1'])
  }
)

t.test('a compaction postpones eraseKeyTraces, because all calls would have to wait for it', async t => {
  const { store, engines } = fixture(t, { drainMs: 600_000 })
  await store.open()
  const slow = new Gate()
  engines[0]!.compact = () => slow.opened
  const open = store.iterate(ROWS)
  const erasing = store.eraseKeyTraces()
  await tick()
  const compacting = store.compact(ROWS)
  await keysOf(open)
  t.notOk(await erasing, 'so does a compaction that starts while the iterators drain')
  t.notOk(await store.eraseKeyTraces())
  await put(store, 'row-1')
  slow.open()
  await compacting
  t.ok(await store.eraseKeyTraces())
})

t.test('reopening the engine is attempted up to ten times', async t => {
  const { store, disk } = fixture(t)
  await store.open()
  const error = new Error('Too many open files')
  disk.nextOpenErrors = Array(9).fill(error)
  t.ok(await store.eraseKeyTraces())
  await put(store, 'row-1')
  disk.nextOpenErrors = Array(10).fill(error)
  await t.rejects(store.eraseKeyTraces(), error)
})

t.test('a batch that is built while the engine is being reopened applies its deletes', async t => {
  const { store } = fixture(t, { drainMs: 600_000 })
  await store.open()
  await put(store, 'row-1')
  const open = store.iterate(ROWS)
  const erasing = store.eraseKeyTraces()
  await tick()
  t.notOk(await store.eraseKeyTraces(), 'only one reopening runs at a time')
  const batch = store.batch()
  batch.delete(Buffer.from('row-1'))
  const writing = batch.write({ sync: true })
  t.same(await keysOf(open), ['row-1'])
  await Promise.all([erasing, writing])
  t.same(await keysOf(store.iterate(ROWS)), [])
})
