import t from 'tap'
import { createNodes, until } from './memory/memory-nodes.js'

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
