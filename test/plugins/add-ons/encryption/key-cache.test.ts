import t, { type Test } from 'tap'
import { ENTRY_BYTES, KeyCache, SHREDDED } from '../../../../plugins/add-ons/encryption/key-cache.js'
import { type ForEach, KeyStore, shred } from '../../../../plugins/add-ons/encryption/key-store.js'
import { formatHeader, HEADER, parseHeader } from '../../../../plugins/add-ons/encryption/master-secrets.js'
import { ReplicatedStates } from '../../../../src/activation/index.js'
import type { MemoryNode } from '../../../cluster/memory/memory-node.js'
import { checkpointed, createNodes, until } from '../../../cluster/memory/memory-nodes.js'
import { virtualTime } from '../../../cluster/memory/virtual-time.js'
import { MASTER, OTHER_MASTER } from './fixtures.js'

const forEach: ForEach = async (items, visit) => [...items].forEach(visit)

/** The plugin on one node. */
function pluginOn(node: MemoryNode) {
  const replicated = new ReplicatedStates(node.cluster, virtualTime).open('encryption', 'default')
  const reads = { count: 0, after: async () => {} }
  const get: typeof replicated.get = async (...args) => {
    reads.count++
    return replicated.get(...args).finally(() => reads.after())
  }
  const state = { ...replicated, get }
  const cache = new KeyCache()
  const keys = new KeyStore(state, MASTER, [], undefined, watch => cache.open(watch))
  const find = async (id: string) => (await keys.find(new Set([id]), forEach)).get(id)
  return { node, state, cache, keys, reads, find }
}

/** Forms a cluster in which every node has cached the key of Ada. */
async function setUp(t: Test) {
  const nodes = createNodes(t)
  nodes.balancesLeaders = false
  const all = (await nodes.form('a', 'b', 'c')).map(pluginOn)
  const { group } = all[0]!.node.cluster.admin.metadata.find('default')!
  const leaderAmong = async (candidates: typeof all) => {
    const isLeading = ({ node }: (typeof all)[0]) =>
      node.consensus.status(group)?.role === 'leader' &&
      node.cluster.view.reports.leaderOf(group) === node.name
    await until('there is a leader', () => candidates.some(isLeading))
    return candidates.find(isLeading)!
  }
  const caughtUp = async (leader: (typeof all)[0], others: typeof all) => {
    const { index } = leader.node.consensus.applied(group)
    await until('the others have caught up', () =>
      others.every(({ node }) => node.consensus.applied(group).index >= index)
    )
  }
  const leader = await leaderAmong(all)
  const ada = (await leader.keys.obtain(new Set(['ada']), forEach)).get('ada')!
  await caughtUp(leader, all)
  for (const { find } of all) t.strictSame(await find(ada.id), ada.bytes)
  return {
    nodes,
    all,
    group,
    leader,
    followers: all.filter(one => one !== leader),
    leaderAmong,
    caughtUp,
    ada
  }
}

t.test('a key is read once, and stays cached while others are created', async t => {
  const { all, leader, caughtUp, ada } = await setUp(t)
  await leader.keys.obtain(new Set(['bob']), forEach)
  await caughtUp(leader, all)
  for (const { find, reads } of all) {
    const before = reads.count
    t.strictSame(await find(ada.id), ada.bytes)
    t.equal(reads.count, before)
  }
})

t.test('a shred removes the key from every node at once, also after a failover', async t => {
  const { nodes, leader, followers, leaderAmong, caughtUp, ada } = await setUp(t)
  nodes.crash(leader.node.name)
  const next = await leaderAmong(followers)
  await shred(next.state, ['ada'], 'test')
  await caughtUp(next, followers)
  for (const { cache, find } of followers) {
    t.equal(cache.bytes, 0)
    t.equal(await find(ada.id), SHREDDED)
  }
})

t.test('a key that is shredded while it is being read is not cached', async t => {
  const { leader, ada } = await setUp(t)
  const reader = pluginOn(leader.node)
  reader.reads.after = async () => void (await shred(leader.state, ['ada'], 'test'))
  t.strictSame(await reader.find(ada.id), ada.bytes)
  t.equal(reader.cache.bytes, 0)
  t.equal(await reader.find(ada.id), SHREDDED)
})

t.test('a node that learns of a shred by a state transfer drops its keys', async t => {
  const { nodes, group, leader, followers, caughtUp, ada } = await setUp(t)
  const behind = followers[0]!
  const stateOf = () => behind.node.eventStore.get('default').state
  const old = stateOf()
  nodes.network.isolate(behind.node.name)
  await shred(leader.state, ['ada'], 'test')
  await nodes.append()
  await checkpointed(leader.node, group)
  await leader.node.eventStore.checkpointer.releaseLog()
  nodes.network.heal()
  await caughtUp(leader, [behind])
  t.ok(stateOf() !== old, 'the state has been replaced')
  t.equal(behind.cache.bytes, 0)
  t.equal(await behind.find(ada.id), SHREDDED)
})

t.test('a node stops using its keys once they are being rotated to a secret that it lacks', async t => {
  const { all, leader, caughtUp, ada } = await setUp(t)
  const { salt, checks } = parseHeader(await leader.keys.readHeader())
  const target = new KeyStore(leader.state, OTHER_MASTER).secrets.checkOf(salt)!
  await leader.state.put(new Map([[HEADER, formatHeader({ salt, checks: [target, ...checks] })]]))
  await caughtUp(leader, all)
  for (const { find } of all) await t.rejects(find(ada.id), /master secret is not the one/)
})

t.test('a node without a replica caches nothing', async t => {
  const node = await createNodes(t).start('a')
  t.equal(await pluginOn(node).state.watch(), undefined)
})

t.test('a full cache drops the keys of the context that has the most', async t => {
  const cache = new KeyCache(4 * ENTRY_BYTES)
  const closing = new AbortController()
  const [small, large] = [cache.open(new AbortController().signal), cache.open(closing.signal)]
  const key = Buffer.alloc(32, 0xfe)
  small.set('id', key)
  for (let i = 0; i < 100; i++) {
    large.set(`${i}`, key)
    t.ok(cache.bytes <= 4 * ENTRY_BYTES)
  }
  t.strictSame(
    [small.get('id'), large.get('id'), large.get('0'), large.get('99')],
    [key, undefined, undefined, key]
  )
  closing.abort()
  t.equal(cache.bytes, ENTRY_BYTES)
})
