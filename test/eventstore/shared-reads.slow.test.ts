import { setImmediate as tick } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { ClusterDeps } from '../../src/cluster/metadata/cluster-deps.js'
import { RemoteSegmentReader } from '../../src/cluster/tiering/remote-segment-reader.js'
import { IndexMemory } from '../../src/eventstore/core/index/index-memory.js'
import { StoredIndex } from '../../src/eventstore/core/index/stored-index.js'
import { StateOverlay, waitingRangeReads } from '../../src/eventstore/core/state/state-overlay.js'
import { systemClock } from '../../src/kernel/index.js'
import {
  createReadResources,
  type KeyRange,
  MemoryKeyValueStore,
  type SegmentSummary
} from '../../src/storage/index.js'
import { append, dcbDisk, source, untilIndexIdle } from './dcb/dcb-fixture.js'
import { Member } from './transfer-fixture.js'

// A node limits how many reads of each kind run at once. A context that floods such a limit must not make the others wait for its backlog.

const FLOOD_READS = 2000

type Read = () => Promise<unknown>

/** Like the on-disk store, this one iterates asynchronously. */
class AsyncStore extends MemoryKeyValueStore {
  override async *iterate(range: KeyRange) {
    await tick()
    yield* super.iterate(range)
  }

  static async create(): Promise<AsyncStore> {
    const store = new AsyncStore()
    await store.open()
    return store
  }
}

async function assertOvertakes(t: Test, floodRead: Read, otherRead: Read): Promise<void> {
  let completed = 0
  const flood = Array.from({ length: FLOOD_READS }, () => floodRead().then(() => completed++))
  await otherRead()
  t.ok(completed < FLOOD_READS / 4, `${completed} reads of the flood came first`)
  await Promise.all(flood)
}

t.test('contexts take turns to read the aggregate index', async t => {
  const node = {
    store: await AsyncStore.create(),
    indexMemory: new IndexMemory(),
    cache: createReadResources().cache
  }
  const busy = new StoredIndex({ ...node, keySpace: 1 })
  const other = new StoredIndex({ ...node, keySpace: 2 })
  await assertOvertakes(
    t,
    () => busy.runs('order', 0, 1),
    () => other.runs('order', 0, 1)
  )
})

t.test('contexts take turns to read ranges of the state store', async t => {
  const store = await AsyncStore.create()
  const [busy, other] = [new StateOverlay(store), new StateOverlay(store)]
  await assertOvertakes(
    t,
    () => busy.range(Buffer.from('busy'), {}),
    () => other.range(Buffer.from('other'), {})
  )
})

t.test('the range reads that wait are counted across contexts', async t => {
  const store = await AsyncStore.create()
  const reads = Array.from({ length: 200 }, () => new StateOverlay(store).range(Buffer.from('any'), {}))
  t.equal(waitingRangeReads(store), 200 - 128)
  await Promise.all(reads)
  t.equal(waitingRangeReads(store), 0)
})

t.test('a context has its own queue for reads of its tag index', async t => {
  const options = dcbDisk(undefined, { extentBytes: 128 * 1024, segmentBytesMax: 256 * 1024 })
  const tag = (i: number) => `seat=${String(i).padStart(150, '0')}`
  const writer = await Member.open(options)
  await append(
    writer.store,
    Array.from({ length: 1000 }, (_, i) => ({ id: `${i}`, name: 'Reserved', tags: [tag(i)] }))
  )
  await writer.checkpoint()
  t.ok((await untilIndexIdle(writer.store)).tables > 0)
  await writer.close()
  // After a restart, the tables are read through the thread pool.
  const member = await Member.open(options)
  t.teardown(() => member.close())
  await assertOvertakes(
    t,
    () => member.eventStore.readResources.readSlots.run(tick),
    async () => t.same(await source(member.store, { from: 0, criteria: [{ tags: [tag(7)] }] }), ['7'])
  )
})

t.test('contexts take turns to read offloaded events', async t => {
  const reader = new RemoteSegmentReader({
    node: 'primary',
    clock: systemClock,
    connected: () => ['secondary'],
    consensus: {
      membershipOf: () => ({ self: 1, members: [{ id: 2, node: 'secondary', role: 'SECONDARY' }] })
    },
    rpc: { call: () => tick(Buffer.alloc(1)) }
  } as unknown as ClusterDeps)
  const readIn = (name: string) => () =>
    reader.read(
      { name, group: 1 },
      {
        summary: {} as SegmentSummary,
        position: 0,
        target: Buffer.alloc(1),
        firstReplica: 0,
        signal: new AbortController().signal
      }
    )
  await assertOvertakes(t, readIn('busy'), readIn('other'))
})
