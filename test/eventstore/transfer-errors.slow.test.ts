import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { StorageIoError } from '../../src/storage/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'
import { Gate } from '../cluster/memory/gate.js'
import { AGGREGATES, contentOf, Member, receive, runWorkload, transferState } from './transfer-fixture.js'
import { assertSameContent, disk, pair } from './transfer-pair.js'

t.test('ignores duplicate chunks and rejects out-of-order ones', async t => {
  const { leader, options } = await pair()
  await runWorkload(leader, 60)
  const joined = await Member.open(options)
  const source = await leader.transfer.openSource()
  const sink = await joined.transfer.openSink()
  const chunks: Buffer[] = []
  for await (const chunk of source.chunks(await sink.begin(source.manifest))) chunks.push(chunk)
  const segments = chunks.filter(chunk => chunk[0] === 1)
  await t.rejects(sink.write(segments[1]!.subarray(0, 4)))
  await sink.write(segments[0]!)
  await sink.write(segments[0]!)
  const later = Buffer.from(segments[1]!)
  later.writeUIntBE(10, 5, 6)
  await t.rejects(sink.write(later), { message: /does not follow/ })
  await t.rejects(sink.commit(source.position), { message: /is incomplete/ })
  for (const chunk of chunks) await sink.write(chunk)
  await joined.sequencer.pause(async () => {
    await sink.commit(source.position)
    joined.sequencer.position = source.position
  })
  await assertSameContent(t, leader, joined, 'after the install')
  await t.rejects(sink.write(chunks[0]!), { message: /ended/ })
  await sink.abort()
  await assertSameContent(t, leader, joined, 'an abort after the commit has no effect')
  source.release()
  await leader.close()
  await joined.close()
})

t.test('detects a modified chunk before anything is installed', async t => {
  const { leader, options } = await pair()
  await runWorkload(leader, 60)
  const joined = await Member.open(options)
  const source = await leader.transfer.openSource()
  const falsified = {
    position: source.position,
    manifest: source.manifest,
    release: () => source.release(),
    async *chunks(have: Buffer) {
      for await (const chunk of source.chunks(have)) {
        if (chunk[0] === 1) chunk[300]! ^= 1
        yield chunk
      }
    }
  }
  await t.rejects(receive(falsified, joined), { message: /is corrupt/ })
  source.release()
  t.equal(joined.store.lastToken(), -1)
  await transferState(leader, joined)
  await assertSameContent(t, leader, joined, 'after an unmodified transfer')
  await leader.close()
  await joined.close()
})

t.test('entries that the state already includes are not applied again', async t => {
  const { history, leader, options } = await pair()
  await runWorkload(leader, 50)
  const joined = await Member.open(options)
  await transferState(leader, joined)
  const before = await contentOf(joined, AGGREGATES)
  for (const entry of history.entries) {
    await joined.machine.prepare(entry.data)
    t.equal(joined.machine.apply(entry), undefined)
  }
  await joined.machine.endBatch()
  t.same(await contentOf(joined, AGGREGATES), before)
  await leader.close()
  await joined.close()
})

t.test('no entry is applied to the closed state that a failed install leaves', async t => {
  const { history, leader, options } = await pair()
  await runWorkload(leader, 30)
  const behind = await Member.open(options)
  await behind.sequencer.follow(10)
  const fs = options.fs as FaultyFileSystem
  fs.injectFault(operation => (operation === 'rename' ? new StorageIoError('EIO') : undefined))
  await t.rejects(transferState(leader, behind), /EIO/)
  await t.resolves(behind.sequencer.follow(history.lastIndex))
  t.equal(behind.sequencer.position.index, 10)
  await leader.close()
  await behind.close()
})

t.test('no checkpoint is taken until the sequencer knows the position of the new state', async t => {
  const { history, leader, options } = await pair()
  await runWorkload(leader, 30)
  const behind = await Member.open(options)
  await behind.sequencer.follow(10)
  const { position } = behind.sequencer
  await transferState(leader, behind)
  behind.sequencer.position = position
  await behind.checkpoint()
  t.equal(behind.eventStore.checkpointer.newest(7)?.position.index, history.lastIndex)
  await leader.close()
  await behind.close()
})

t.test(
  'rejects other transfers while a state is being installed, without disturbing the install',
  async t => {
    const { leader, options } = await pair()
    await runWorkload(leader, 60)
    const joined = await Member.open(options)
    const source = await leader.transfer.openSource()
    const sink = await joined.transfer.openSink()
    for await (const chunk of source.chunks(await sink.begin(source.manifest))) await sink.write(chunk)
    const asked: Promise<unknown>[] = []
    const fs = options.fs as FaultyFileSystem
    fs.injectFault(operation => {
      if (operation === 'rename')
        for (const request of [joined.transfer.openSource(), joined.transfer.openSink()])
          asked.push(request.catch((error: unknown) => error))
      return undefined
    })
    await joined.sequencer.pause(async () => {
      await sink.commit(source.position)
      joined.sequencer.position = source.position
    })
    t.ok(asked.length > 2)
    for (const response of await Promise.all(asked))
      t.match(response, { code: 'AXONIQ-1900', message: /replaced/ })
    fs.injectFault(undefined)
    await assertSameContent(t, leader, joined, 'after the install')
    const given = await joined.transfer.openSource()
    t.same(given.position, source.position)
    given.release()
    source.release()
    await leader.close()
    await joined.close()
  }
)

t.test('a transfer fails with a clear error if the sender loses a segment while it runs', async t => {
  const { leader, options } = await pair()
  await runWorkload(leader, 200)
  const joined = await Member.open(options)
  const fs = leader.options.fs as FaultyFileSystem
  const doomed = fs.paths.filter(path => path.endsWith('.events'))[3]!
  await t.rejects(
    transferState(leader, joined, { onChunk: async chunk => (chunk === 1 ? fs.remove(doomed) : undefined) }),
    {
      code: 'AXONIQ-9000',
      message: /is corrupt, and cannot be sent to a peer until it is repaired/
    }
  )
  t.equal(joined.store.lastToken(), -1)
  await joined.close()
})

t.test('a source includes the requested log index, or is rejected if that index does not exist', async t => {
  const { history, leader } = await pair()
  await t.rejects(leader.transfer.openSource(), { code: 'AXONIQ-7000' })
  await runWorkload(leader, 10)
  const oldest = await leader.transfer.openSource()
  const { index } = oldest.position
  t.equal(index, history.lastIndex, 'a checkpoint is taken if there is none')
  await runWorkload(leader, 10)
  const second = await leader.transfer.openSource()
  t.equal(second.position.index, index, 'the newest checkpoint is recent enough')
  const third = await leader.transfer.openSource(index + 1)
  t.equal(third.position.index, history.lastIndex)
  await t.rejects(leader.transfer.openSource(history.lastIndex + 1), { code: 'AXONIQ-7000' })
  const fourth = await leader.transfer.openSource()
  await t.rejects(
    leader.transfer.openSource(),
    { code: 'AXONIQ-1900' },
    'the maximum number of sources is open'
  )
  for (const source of [oldest, second, third, fourth]) source.release()
  oldest.release()
  const again = await leader.transfer.openSource()
  again.release()
  await t.rejects(first(again.chunks(Buffer.from('{"segments":[],"ranges":[]}'))), { code: 'AXONIQ-2200' })
  await leader.close()
})

t.test(
  'receives only one state at a time, and rejects an unsuitable one before anything is sent',
  async t => {
    const { history, leader } = await pair()
    await runWorkload(leader, 50)
    const source = await leader.transfer.openSource()
    const fs = new FaultyFileSystem({ seed: 1, spaceBytes: 12_000 })
    const small = await Member.open(disk(history, { fs, event: { freeBytesMin: 4000 } }))
    const sink = await small.transfer.openSink()
    await t.rejects(small.transfer.openSink(), { code: 'AXONIQ-1900' })
    await t.rejects(sink.begin(source.manifest), { code: 'AXONIQ-9100', message: /Free up disk space/ })
    const foreign = JSON.parse(source.manifest.toString('utf8')) as Record<string, unknown>
    const wrong = (change: object) => Buffer.from(JSON.stringify({ ...foreign, ...change }), 'utf8')
    await t.rejects(sink.begin(wrong({ contextId: 99 })), { code: 'AXONIQ-2200' })
    await t.rejects(sink.begin(wrong({ format: 99 })), { code: 'AXONIQ-2200', message: /same version/ })
    await sink.abort()
    await small.close()
    source.release()
    await leader.close()
  }
)

t.test(
  'if the disk fills up during a transfer, the old state remains and a later transfer succeeds',
  async t => {
    const { history, leader, options } = await pair()
    await runWorkload(leader, 200)
    const fs = options.fs as FaultyFileSystem
    const behind = await Member.open(options)
    await behind.sequencer.follow(30)
    const before = await contentOf(behind, AGGREGATES)
    await t.rejects(
      transferState(leader, behind, {
        onChunk: async chunk => {
          if (chunk === 2) fs.spaceBytes = 40_000
        }
      }),
      { name: 'StorageFullError' }
    )
    t.same(await contentOf(behind, AGGREGATES), before)
    fs.spaceBytes = Number.MAX_SAFE_INTEGER
    await transferState(leader, behind)
    await behind.sequencer.follow(history.lastIndex)
    await assertSameContent(t, leader, behind, 'after space was freed')
    await leader.close()
    await behind.close()
  }
)

t.test('the data of an interrupted transfer is removed after ten minutes or at a restart', async t => {
  const { leader, options } = await pair()
  await runWorkload(leader, 200)
  const fs = options.fs as FaultyFileSystem
  const incoming = () => fs.paths.filter(path => path.includes('/incoming-'))
  let joined = await Member.open(options)
  await t.rejects(transferState(leader, joined, { breakAt: 5 }), { name: 'TransferInterruptedError' })
  t.ok(incoming().length > 0)
  joined.clock.advance(9 * 60_000)
  await new Promise(resolve => setImmediate(resolve))
  t.ok(incoming().length > 0, 'retained for the next attempt')
  joined.clock.advance(2 * 60_000)
  while (incoming().length > 0) await new Promise(resolve => setImmediate(resolve))
  await t.rejects(transferState(leader, joined, { breakAt: 5 }), { name: 'TransferInterruptedError' })
  await joined.close()
  joined = await Member.open(options)
  t.same(incoming(), [])
  await transferState(leader, joined)
  await assertSameContent(t, leader, joined, 'at the end')
  await leader.close()
  await joined.close()
})

t.test('deleting a context or stopping the store aborts its transfers', async t => {
  const { history, leader, options } = await pair()
  await runWorkload(leader, 100)
  const joined = await Member.open(options)
  const source = await leader.transfer.openSource()
  const sink = await joined.transfer.openSink()
  await sink.begin(source.manifest)
  await joined.deleteContext()
  await t.rejects(sink.commit(source.position), { code: 'AXONIQ-9500' })
  await joined.close()
  const other = await Member.open(disk(history))
  await other.transfer.openSink()
  await other.close()
  source.release()
  await leader.close()
})

t.test('a chunk that is being written while its context is deleted leaves no file behind', async t => {
  const { leader, options } = await pair()
  await runWorkload(leader, 100)
  const joined = await Member.open(options)
  const source = await leader.transfer.openSource()
  const sink = await joined.transfer.openSink()
  const chunk = await first(source.chunks(await sink.begin(source.manifest)))
  const fs = options.fs as FaultyFileSystem
  const open = fs.open.bind(fs)
  const slowDisk = new Gate()
  fs.open = (path, mode) => slowDisk.opened.then(() => open(path, mode))
  const writing = sink.write(chunk!)
  await nextTurn()
  fs.open = open
  const deleting = joined.deleteContext()
  // Long enough for a deletion that wrongly does not wait for the write.
  for (let tick = 0; tick < 100; tick++) await nextTurn()
  slowDisk.open()
  await Promise.all([writing, deleting])
  t.same(
    fs.paths.filter(path => path.endsWith('.events')),
    []
  )
  source.release()
  await joined.close()
  await leader.close()
})

async function first<T>(items: AsyncIterable<T>): Promise<T | undefined> {
  for await (const item of items) return item
  return undefined
}

t.test('discards the staged files of an interrupted transfer after ten minutes', async t => {
  const { leader, options } = await pair()
  await runWorkload(leader, 60)
  const joined = await Member.open(options)
  const staged = () => options.fs.list(`${joined.store.options.directory}/incoming-1`)
  await t.rejects(transferState(leader, joined, { breakAt: 2 }), { name: 'TransferInterruptedError' })
  t.equal((await staged()).length, 2)

  joined.clock.advance(10 * 60_000)
  // Closing waits for a discard that has started, but does not start one.
  await joined.close()
  t.same(await staged(), [])
  await leader.close()
})

t.test('a transfer fails if a segment file is truncated or deleted while it is being sent', async t => {
  for (const content of [Buffer.alloc(10), undefined]) {
    const { leader, options } = await pair()
    await runWorkload(leader, 60)
    const fs = leader.options.fs as FaultyFileSystem
    const { integrity } = leader.store.state.segments
    const check = integrity.check.bind(integrity)
    integrity.check = (...args) => check(...args).finally(() => fs.put(fs.paths[0]!, content))
    await t.rejects(transferState(leader, await Member.open(options)), /was deleted while it was being sent/)
  }
})
