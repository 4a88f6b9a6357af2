import t from 'tap'
import { createNodes, join, until } from './memory/memory-nodes.js'

t.test(
  'a node that is added, removed and added again before its group notices still gets the events',
  async t => {
    const nodes = createNodes(t)
    const [a] = await nodes.form('a')
    const token = await nodes.append()
    const b = await nodes.start('b')
    await join(b, a!, [])
    await nodes.settled()
    const member = { node: 'b', role: 'PRIMARY' }
    await a!.administration.setMember('default', member)
    await until('b waits for its leader', () => b.eventStore.has('default'))
    await a!.administration.removeMember('default', 'b')
    await a!.administration.setMember('default', member)
    await nodes.settled()
    await until('b has the event', () => b.eventStore.get('default').lastToken() === token)
  }
)
