import t from 'tap'
import { createNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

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
