import t from 'tap'
import { appendChecksum, stripChecksum } from '../../../plugins/rocksdb/value-checksum.js'
import { StorageBusyError, StorageCorruptionError, StoreClosedError } from '../../../src/storage/index.js'
import { fixture, MIB, put, ROWS } from './support/engine-store-fixture.js'

t.test('a value that is truncated, modified or stored under the wrong key is rejected', async t => {
  const [key, value] = [Buffer.from('key'), Buffer.from('value')]
  const sealed = appendChecksum(key, value)
  t.ok(stripChecksum(key, sealed)?.equals(value))
  t.equal(stripChecksum(Buffer.from('kez'), sealed), undefined)
  t.equal(stripChecksum(key, sealed.subarray(0, -1)), undefined)
  t.equal(stripChecksum(key, Buffer.alloc(3)), undefined)
  for (let bit = 0; bit < sealed.length * 8; bit++) {
    const changed = Buffer.from(sealed)
    changed[bit >> 3]! ^= 1 << (bit & 7)
    t.equal(stripChecksum(key, changed), undefined)
  }
})

t.test('get and iterate report a checksum mismatch with its location and a remedy', async t => {
  const { store, memory } = fixture(t)
  await store.open()
  await put(store, 'row')
  const batch = memory.batch()
  batch.put(Buffer.from('row'), Buffer.from('xABCD'))
  await batch.write({ sync: true })
  const expected = {
    message: /\/data\/state is corrupt: the value of key 726f77 does not match.*Restore the directory/
  }
  await t.rejects(store.get(Buffer.from('row')), expected)
  await t.rejects(async () => {
    for await (const _entry of store.iterate(ROWS));
  }, StorageCorruptionError)
  t.equal(store.openIterators, 0)
})

t.test('an empty or oversized key is rejected', async t => {
  const { store } = fixture(t)
  await store.open()
  const expected = { message: /A key in the key-value store must not be empty/ }
  await t.rejects(store.get(Buffer.alloc(0)), expected)
  await t.rejects(store.getMany([Buffer.from('a'), Buffer.alloc(0)]), expected)
  const batch = store.batch()
  t.throws(() => batch.put(Buffer.alloc(0), Buffer.from('x')), expected)
  t.throws(() => batch.delete(Buffer.alloc(128 * 1024 + 1)), { message: /must not exceed 131072 bytes/ })
  t.equal(batch.length, 0)
})

t.test('a batch is rejected when the write queue is full', async t => {
  const { store, engines } = fixture(t, { waitingWritesMax: 2 })
  await store.open()
  let release = (): void => {}
  engines[0]!.gate = new Promise(resolve => {
    release = resolve
  })
  const waiting = [put(store, 'a'), put(store, 'b')]
  await t.rejects(put(store, 'c'), StorageBusyError)
  release()
  await Promise.all(waiting)
  await put(store, 'c')
})

t.test('an iterator is rejected when too many are open', async t => {
  const { store } = fixture(t, { iteratorsMax: 2 })
  await store.open()
  const open = [store.iterate(ROWS), store.iterate(ROWS)]
  t.throws(() => store.iterate(ROWS), { message: /limit of 2 open iterators: read each iterator to the end/ })
  for (const iteration of open) for await (const _entry of iteration);
  for await (const _entry of store.iterate(ROWS));
  t.equal(store.openIterators, 0)
})

t.test('an oversized batch is rejected with a clear error', async t => {
  const { store } = fixture(t, { batchBytesMax: 100 })
  await store.open()
  const batch = store.batch()
  batch.put(Buffer.from('a'), Buffer.alloc(90))
  t.throws(() => batch.put(Buffer.from('b'), Buffer.alloc(10)), {
    message: /must not exceed 100 bytes: split it into smaller batches/
  })
  await batch.write({ sync: true })
})

t.test('a checkpoint batch can be hundreds of megabytes in size', async t => {
  const { store } = fixture(t)
  await store.open()
  const batch = store.batch()
  const snapshot = Buffer.alloc(MIB)
  for (let i = 0; i < 600; i++) batch.put(Buffer.from(`row${i}`), snapshot)
  t.equal(batch.length, 600)
  batch.discard()
})

t.test("an iterator's first page is small, and later pages are bounded", async t => {
  const { store, engines } = fixture(t)
  await store.open()
  const batch = store.batch()
  for (let i = 0; i < 1200; i++) batch.put(Buffer.from(`row${i}`), Buffer.from('x'))
  await batch.write({ sync: true })
  let count = 0
  for await (const _entry of store.iterate(ROWS)) count++
  t.strictSame([count, engines[0]!.entriesAsked], [1200, [16, 512, 512, 512, 512]])
})

t.test('closing waits for batches and closes iterators before the engine', async t => {
  const { store, engines } = fixture(t)
  await store.open()
  let release = (): void => {}
  engines[0]!.gate = new Promise(resolve => {
    release = resolve
  })
  store.iterate(ROWS)
  const writes = [put(store, 'a'), put(store, 'b')]
  const closing = store.close()
  await t.rejects(store.get(Buffer.from('a')), StoreClosedError)
  t.equal(engines[0]!.isClosed, false)
  release()
  await Promise.all([...writes, closing])
  t.strictSame([engines[0]!.isClosed, engines[0]!.openIterators, engines[0]!.writes], [true, 0, 2])
})

t.test('an engine error during close is reported, and the store is closed anyway', async t => {
  const { store, engines } = fixture(t)
  await store.open()
  engines[0]!.closeError = new Error('IO error: odd')
  await t.rejects(store.close(), { message: /failed: IO error: odd/ })
  await store.close()
  await t.rejects(store.get(Buffer.from('a')), StoreClosedError)
})

t.test('opening an open store has no effect', async t => {
  const { store, engines } = fixture(t)
  await Promise.all([store.open(), store.open()])
  await store.open()
  t.equal(engines.length, 1)
  await store.close()
  await store.open()
  t.equal(engines.length, 2)
})

t.test('a store that failed to open can be opened later', async t => {
  const { store, disk } = fixture(t)
  disk.openError = new Error('not now')
  await t.rejects(store.open(), { message: 'not now' })
  await t.rejects(store.get(Buffer.from('a')), StoreClosedError)
  disk.openError = undefined as never
  await Promise.all([store.open(), store.open()])
  await put(store, 'a')
})

t.test('engine errors are translated and name the directory', async t => {
  const { store, engines } = fixture(t)
  await store.open()
  const cases: [Error, object][] = [
    [new Error('Corruption: block checksum mismatch'), { name: 'StorageCorruptionError' }],
    [Object.assign(new Error('odd'), { code: 'LEVEL_CORRUPTION' }), { name: 'StorageCorruptionError' }],
    [
      new Error('Database is not open', { cause: Object.assign(new Error('x'), { code: 'LEVEL_LOCKED' }) }),
      { message: /in use by another process/ }
    ],
    [
      new Error('IO error: While lock file: /data/state/LOCK: Resource temporarily unavailable'),
      { message: /in use by another process/ }
    ],
    [
      Object.assign(new Error('IO error: /a/lock/5.ldb: No space left on device'), {
        code: 'LEVEL_IO_ERROR'
      }),
      { name: 'StorageFullError' }
    ],
    [new Error('IO error: /a/Corruption: /lock: odd'), { message: /\/data\/state failed: IO error/ }]
  ]
  for (const [error, expected] of cases) {
    engines[0]!.getMany = () => Promise.reject(error)
    const refusal: unknown = await store.get(Buffer.from('a')).catch(reason => reason)
    t.match(refusal, expected)
  }
})
