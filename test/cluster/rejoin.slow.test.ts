import t from 'tap'
import { createNodes, join, until } from './memory/memory-nodes.js'

for (const reason of ['lost its disk', 'was removed'])
  t.test(`a node that ${reason} gets a new id even if it joins through a lagging member`, async t => {
    const nodes = createNodes(t)
    const [a, old] = await nodes.form('a', 'c', 'd')
    const b = await nodes.start('b')
    await join(b, a!, [])
    await nodes.settled()
    await a!.administration.transferLeadership('_admin', 'a')
    const memberOf = () => a!.cluster.admin.metadata.nodes.find(({ name }) => name === 'c')?.member
    const before = memberOf()
    const { filter } = nodes.network
    nodes.network.filter = (from, to, message) =>
      filter(from, to, message) && !(to === 'b' && message.group === 0)
    if (reason === 'was removed') {
      await a!.administration.removeNode('c')
      await until('c has left', () => old!.cluster.admin.membershipState?.kind === 'left')
    } else {
      nodes.crash('c')
      await nodes.start('c')
    }
    const c = nodes.node('c')
    const { changes } = b.cluster
    const sendUntilApplied = changes.sendUntilApplied.bind(changes)
    let accepted = 0
    changes.sendUntilApplied = async change => {
      const isKnown = await sendUntilApplied(change)
      accepted++
      return isKnown
    }
    const joining = join(c, b)
    await until('b knows that the change was accepted', () => accepted > 0)
    nodes.network.filter = filter
    await joining
    t.not(memberOf(), before)
    t.equal(c.cluster.admin.ownId, memberOf())
    await nodes.settled()
  })
