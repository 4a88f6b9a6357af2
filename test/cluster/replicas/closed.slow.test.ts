import t from 'tap'
import { MessageType } from '../../../src/consensus/core/index.js'
import { checkpointed, createNodes, type MemoryNodes, until } from '../memory/memory-nodes.js'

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

const MISSING = /\/events\/default is missing or empty.* mount it and restart this node/

/** Restarts a node without the volume that holds its event files. */
async function restartWithoutEvents(nodes: MemoryNodes, name: string) {
  const node = nodes.node(name)
  await until(`${name} has the event`, () => node.eventStore.knownHead('default') === 1)
  await checkpointed(node, ...node.consensus.groups())
  const disk = nodes.crash(name)
  for (const path of disk.fs.paths) if (path.startsWith('/events/')) disk.fs.put(path, undefined)
  return nodes.start(name, disk)
}

t.test('a single node reports its missing volume, and does not advise quorum-loss recovery', async t => {
  const nodes = createNodes(t)
  await nodes.form('a')
  await nodes.append()
  const { administration, cluster } = await restartWithoutEvents(nodes, 'a')
  const { severity, findings } = administration.health()
  t.equal(severity, 'broken')
  t.equal(findings.length, 1)
  t.match(findings[0], { contexts: ['default'], meaning: MISSING })
  t.notMatch(JSON.stringify(findings), /is unreachable|continue-alone/)
  t.match(
    cluster.repair.status.closed,
    [{ context: 'default', reason: MISSING }],
    'the scrub status reports it too'
  )
})

t.test('the other nodes report why a replica is closed', async t => {
  const nodes = createNodes(t)
  await nodes.form('a', 'b', 'c')
  await nodes.append()
  const findings = () => nodes.node('a').administration.health().findings
  await restartWithoutEvents(nodes, 'c')
  await until('a reports the reason', () => findings().some(({ remedy }) => MISSING.test(remedy)))
  t.match(findings(), [{ kind: 'replicaUnhealthy', severity: 'degraded', nodes: ['c'] }])

  nodes.crash('b')
  const quorumLoss = () => findings().find(({ severity }) => severity === 'broken')
  await until('the quorum is lost', () => quorumLoss()?.kind === 'noMajority')
  t.match(quorumLoss(), {
    meaning: /^b is unreachable\. c cannot open its replica: /,
    remedy: /^Bring b and c back into service.* continue-alone -c default /
  })
})
