import t from 'tap'
import { aggregateFeature, transformationFeature } from '../../../src/eventstore/index.js'
import { sendEach } from '../batches.js'
import { event } from '../store-fixture.js'
import { runPendingWork, StreamFixture } from '../streams/stream-fixture.js'
import { GroupHistory, transferState } from '../transfer-fixture.js'
import { disk } from '../transfer-pair.js'
import { fill, openMember, SECRET, transform, untilFinished } from './transformation-fixture.js'

const ERASE_FIRST = new Map([[0, undefined]])

function gate() {
  let open = () => {}
  const opened = new Promise<void>(resolve => (open = resolve))
  return { open, opened }
}

t.test('a read in chunks drops what it has read ahead, and resumes where it was', async t => {
  const { store } = await openMember(disk(new GroupHistory()))
  const events = await fill(store, 5)
  let next = 0
  const chunks = store.readChunks(async function* ({ segments }) {
    yield* (await segments.cursor(next).next(5, 1 << 20)).events
  })
  const read: Buffer[] = []
  for await (const chunk of chunks) {
    read.push(chunk)
    if (++next === 1) await transform(store, new Map([[3, undefined]]))
  }
  t.strictSame(read.toSpliced(3, 1), events.toSpliced(3, 1))
  t.notMatch(String(read[3]), SECRET)
})

t.test('an event stream reads a batch again that was being read during a transformation', async t => {
  const { store } = await openMember(disk(new GroupHistory()))
  await fill(store, 1)
  const { segments } = store.state
  const slowDisk = gate()
  const cursor = segments.cursor(0)
  const stale = await cursor.next(1, 0)
  cursor.nextEncoded = () => slowDisk.opened.then(() => stale)
  const restore = t.capture(segments, 'cursor', () => cursor).restore
  const sent: string[] = []
  store.track(0, { send: sendEach(message => sent.push(String(message)) > 0), end() {} }).start(10)
  await runPendingWork()
  restore()
  await transform(store, ERASE_FIRST)
  t.strictSame(sent, [])
  slowDisk.open()
  await runPendingWork()
  t.match(sent, { length: 1, 0: /empty/ })
})

t.test('busy event streams do not go on sharing the old encoding of a large event', async t => {
  const { store } = await openMember(disk(new GroupHistory()))
  const large = SECRET.repeat(20_000)
  await store.feature(aggregateFeature).append([event('a', 0, 0, large)])
  let isBusy = true
  const keepBusy = () => isBusy && store.options.tail.scheduler.add(keepBusy)
  keepBusy()
  const read = () =>
    new Promise<Buffer>(resolve => {
      const send = sendEach(message => {
        resolve(Buffer.from(message))
        return false
      })
      store.track(0, { send, end() {} }).start(1)
    })
  t.ok((await read()).includes(SECRET))
  await transform(store, new Map([[0, event('a', 0, 0, 'x'.repeat(large.length))]]))
  t.notOk((await read()).includes(SECRET))
  isBusy = false
})

t.test('a persistent stream reads a batch again that was waiting for its filter', async t => {
  const evaluator = gate()
  const fixture = await StreamFixture.open(
    { segments: 1, filter: 'token >= 0' },
    {
      selector: {
        async check() {},
        async select(_request, read) {
          const run = await read()
          await evaluator.opened
          return { run, results: run.events.map(() => true) }
        }
      }
    }
  )
  const { store, machine } = fixture.member
  machine.useFeatureVersion!(machine.featureVersionMax!)
  await fill(store, 1)
  const { call } = await fixture.connect()
  const signals: string[] = []
  call.write = signal => signals.push(String(signal)) > 0
  await transform(store, ERASE_FIRST)
  evaluator.open()
  await runPendingWork()
  t.match(signals, { length: 1, 0: /empty/ })
})

t.test('a compaction waits for the readers, also on a member that has it from a state transfer', async t => {
  const history = new GroupHistory()
  const leader = await openMember(disk(history))
  const follower = await openMember(disk(history, { isLeader: false }))
  await fill(leader.store, 5)
  await transform(leader.store, ERASE_FIRST)
  const check = async ({ store, manager }: typeof leader, compact: () => Promise<unknown>) => {
    const readers = gate()
    manager.flushReaders = () => readers.opened
    await compact()
    await runPendingWork(300)
    t.equal(store.feature(transformationFeature).progress.oldContent, 'erasing')
    readers.open()
    await untilFinished(store)
  }
  await check(leader, () => leader.store.feature(transformationFeature).compact())
  await check(follower, () => transferState(leader, follower))
})

t.test('only the first compaction after a transformation has the state store rewritten', async t => {
  const { store } = await openMember(disk(new GroupHistory()))
  let rewrites = 0
  store.options.store.eraseValueTraces = async () => void rewrites++
  const compact = async () => {
    await store.feature(transformationFeature).compact()
    await untilFinished(store)
    return rewrites
  }
  await fill(store, 1)
  t.equal(await compact(), 0)
  await transform(store, ERASE_FIRST)
  t.strictSame([await compact(), await compact()], [1, 1])
})
