import t from 'tap'
import { createNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

t.test(
  'only one initial member of a new context campaigns, and a leadership transfer waits for the election',
  async t => {
    const nodes = createNodes(t)
    const all = await nodes.form('a', 'b', 'c')
    const candidates = new Set<string>()
    for (const { name, consensus } of all) {
      const campaign = consensus.campaign.bind(consensus)
      consensus.campaign = group => {
        candidates.add(name)
        campaign(group)
      }
    }
    const { administration } = all[0]!
    await administration.createContext({ context: 'orders' })
    t.equal(await administration.transferLeadership('orders', 'b'), 'b')
    await until('all nodes have the context', () => all.every(({ eventStore }) => eventStore.has('orders')))
    t.equal(candidates.size, 1)
  }
)

t.test(
  'a node relearns the leader of a context after a disconnect that only its own side noticed',
  async t => {
    const nodes = createNodes(t)
    const [a, b] = await nodes.form('a', 'b')
    await a!.administration.createContext({ context: 'orders', roles: [{ node: 'a', role: 'PRIMARY' }] })
    const leader = () => b!.administration.contexts().find(({ context }) => context === 'orders')?.leader
    await nodes.settled()
    await until('b knows the leader', () => leader() === 'a')
    await virtualTime.sleep(5000)
    b!.cluster.reports.forget('a')
    t.equal(leader(), null)
    await virtualTime.sleep(5000)
    t.equal(leader(), 'a')
  }
)

t.test('a leader that is low on disk space transfers leadership, and appends continue', async t => {
  const nodes = createNodes(t)
  const members = await nodes.form('a', 'b', 'c')
  const { group } = members[0]!.cluster.admin.metadata.find('default')!
  const leader = () => members.find(({ consensus }) => consensus.status(group)?.role === 'leader')
  await until('default has a leader', () => leader() !== undefined)
  const first = leader()!
  first.disk.fs.freeBytes = () => Promise.resolve(500)
  await until('the node rejects appends', () => first.eventStore.lowDiskSpaceReason !== undefined)
  await until('another node is leader', () => leader() !== undefined && leader() !== first)
  const token = await nodes.append()
  await until('the first node has the event', () => first.eventStore.get('default').lastToken() === token)
})
