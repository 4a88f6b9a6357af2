import t from 'tap'
import { IndexMemory } from '../../../src/eventstore/core/index/index-memory.js'
import { StoredIndex } from '../../../src/eventstore/core/index/stored-index.js'
import { dcbFeature } from '../../../src/eventstore/index.js'
import { createReadResources, type KeyRange, MemoryKeyValueStore } from '../../../src/storage/index.js'
import { tagsRequest } from '../../support/dcb-messages.js'
import { GroupHistory, Member } from '../transfer-fixture.js'
import { append, dcbDisk } from './dcb-fixture.js'

const ITERATIONS_MAX = 200
const UNTAGGED = { id: 'old', name: 'A', tags: [] }

/** Like the on-disk store, this one iterates asynchronously and limits the number of open iterators. */
class LimitedStore extends MemoryKeyValueStore {
  #open = 0

  override async *iterate(range: KeyRange) {
    if (this.#open === ITERATIONS_MAX) throw new Error('too many iterators are open')
    const entries = super.iterate(range)
    this.#open++
    await new Promise(resolve => setImmediate(resolve))
    this.#open--
    yield* entries
  }
}

function reserve({ store }: Member, seat: number) {
  const tags = [`seat=${seat}`]
  return append(store, [{ id: `${seat}`, name: 'Reserved', tags }], { from: 0, criteria: [{ tags }] })
}

t.test("many concurrent checks over changed tags do not exhaust the state store's iterators", async t => {
  const member = await Member.open({ ...dcbDisk(), store: new LimitedStore() })
  await append(member.store, [UNTAGGED])
  await member.store.feature(dcbFeature).tags.add(tagsRequest(0, ['seat=7']))
  const results = await Promise.all(
    Array.from({ length: ITERATIONS_MAX + 50 }, (_, seat) => reserve(member, seat))
  )
  t.same(
    results.flatMap((result, seat) => (result === 'conflict' ? seat : [])),
    [7]
  )
})

t.test(
  "many readers of old aggregates in other contexts do not exhaust the state store's iterators",
  async t => {
    const node = {
      store: new LimitedStore(),
      indexMemory: new IndexMemory(),
      cache: createReadResources().cache
    }
    await node.store.open()
    const reads = Array.from({ length: ITERATIONS_MAX + 50 }, (_, keySpace) =>
      new StoredIndex({ ...node, keySpace }).runs('order', 0, 1)
    )
    await t.resolves(Promise.all(reads))
  }
)

t.test('apply needs no iterator for an event that was stored and retagged after the check', async t => {
  for (const seat of [7, 8]) {
    const history = new GroupHistory()
    const [former, leader] = [await Member.open(dcbDisk(history)), await Member.open(dcbDisk(history))]
    await append(leader.store, [UNTAGGED])
    await append(former.store, [UNTAGGED])
    await former.store.feature(dcbFeature).tags.add(tagsRequest(1, ['seat=7']))
    leader.store.state.overlay.range = () => Promise.reject(new Error('a range was read'))
    t.equal(await reserve(leader, seat), seat === 7 ? 'conflict' : 2)
  }
})
