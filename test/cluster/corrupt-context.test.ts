import t from 'tap'
import { MessageType } from '../../src/consensus/core/index.js'
import { checkpointed, createNodes, until } from './memory/memory-nodes.js'

const REQUESTS = 3

t.test(
  'a node does not open a corrupt context, but keeps its log and still applies later changes',
  async t => {
    const nodes = createNodes(t)
    const [a, b] = await nodes.form('a', 'b', 'c')
    await a!.administration.createContext({ context: 'orders' })
    await nodes.settled()
    const token = await nodes.append('orders')
    await until('b has the event', () => b!.eventStore.get('orders').lastToken() === token)
    const { group } = a!.cluster.admin.metadata.find('orders')!
    await checkpointed(b!, group)
    const lastIndex = b!.journal.lastIndex(group)
    const disk = nodes.crash('b')
    // Empty the directory, because a corrupt file would simply be repaired.
    for (const path of disk.fs.paths.filter(path => path.startsWith('/events/orders/')))
      await disk.fs.remove(path)
    const again = await nodes.start('b', disk)
    await a!.administration.createContext({ context: 'later' })
    await until('b has applied a later change', () => again.eventStore.has('later'))
    t.same([...again.eventStore.corruptContexts.keys()], ['orders'])
    t.ok(again.journal.lastIndex(group) >= lastIndex, 'the log of the context is kept')
  }
)

t.test('a node that has lost the events of a context does not vote for a lagging node', async t => {
  const nodes = createNodes(t)
  const [a, b, c] = await nodes.form('a', 'b', 'c')
  await a!.administration.createContext({ context: 'orders' })
  await nodes.settled()
  const first = await nodes.append('orders')
  await until('c has the first event', () => c!.eventStore.get('orders').lastToken() === first)
  const ofC = nodes.crash('c')
  const second = await nodes.append('orders')
  await until('b has the second event', () => b!.eventStore.get('orders').lastToken() === second)
  const { group } = a!.cluster.admin.metadata.find('orders')!
  await checkpointed(b!, group)
  const [ofA, ofB] = ['a', 'b'].map(name => nodes.crash(name))
  for (const path of ofB!.fs.paths.filter(path => path.startsWith('/events/orders/')))
    await ofB!.fs.remove(path)

  const behind = await nodes.start('c', ofC)
  await nodes.start('b', ofB)
  const { sent } = nodes.network
  const before = sent.length
  const leader = () => behind.consensus.status(group)?.leader
  const requests = () =>
    sent
      .slice(before)
      .filter(({ from, to }) => from === 'c' && to === 'b')
      .flatMap(({ messages }) => messages)
      .filter(({ group: other, message }) => other === group && message.type === MessageType.preVote)
  await until(
    "c has a leader, or has requested b's vote several times",
    () => !!leader() || requests().length >= REQUESTS
  )
  t.equal(leader(), undefined, 'c must not become leader, because it lacks an acknowledged event')
  await nodes.start('a', ofA)
  await until('c has the second event', () => behind.eventStore.get('orders').lastToken() === second)
})
