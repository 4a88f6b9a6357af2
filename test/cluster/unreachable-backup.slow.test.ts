import t, { type Test } from 'tap'
import { MessageType } from '../../src/consensus/core/index.js'
import { createNodes, type MemoryNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

/** Longer than the pause after which a pin or the balancer moves a leader. */
const SETTLED_MS = 80_000

async function addActiveBackup(nodes: MemoryNodes, name: string): Promise<void> {
  const { administration } = await nodes.start(name)
  await administration.join({
    first: { host: 'a', port: 8224 },
    contexts: ['default'],
    role: 'ACTIVE_BACKUP'
  })
  await nodes.settled()
}

/** Starts three primaries and the active backup `z`. Leadership of `default` is pinned to `a`. */
async function start(t: Test) {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  await addActiveBackup(nodes, 'z')
  await a!.administration.transferLeadership('default', 'a')
  const { group } = a!.cluster.admin.metadata.find('default')!
  await until('the backup is required', () => a!.consensus.status(group)!.gateRequired === 1)
  const leader = () => a!.consensus.leaderOf(group)
  const electionsWithin = async (ms: number) => {
    const { term } = a!.consensus.status(group)!
    await virtualTime.sleep(ms)
    return a!.consensus.status(group)!.term - term
  }
  const separate = (one: string, other: string) => {
    nodes.network.cut(one, other)
    nodes.network.cut(other, one)
  }
  return { nodes, group, leader, electionsWithin, separate }
}

t.test('a leader that loses only its active backup hands over to a primary that reaches it', async t => {
  const { nodes, leader, electionsWithin, separate } = await start(t)
  for (const node of ['a', 'b']) separate(node, 'z')
  t.same([await electionsWithin(4000), leader()], [1, 'c'])
  if (leader() !== 'c') return
  await nodes.append()
  t.equal(await electionsWithin(SETTLED_MS), 0, 'the pin does not move it back')
  nodes.network.heal()
  await until('the pin holds again', () => leader() === 'a')

  nodes.crash('z')
  t.equal(await electionsWithin(10_000), 0, 'a backup that is down moves nothing')
  await nodes.start('z', nodes.node('z').disk)
  t.equal(await electionsWithin(5000), 0, 'nor does its return')
  t.same(nodes.fatals, [])
})

t.test('leadership does not circle if the backup is connected but does not respond', async t => {
  const { nodes, leader, electionsWithin } = await start(t)
  nodes.network.cut('z', 'a')
  t.equal(await electionsWithin(4000), 1)
  if (leader() === 'a') return
  await nodes.append()
  for (const node of ['b', 'c']) nodes.network.cut('z', node)
  t.equal(await electionsWithin(SETTLED_MS), 1, 'each primary tries once')
})

t.test('a primary that has tried in vain still takes over from a leader that is disconnected', async t => {
  const { nodes, leader, electionsWithin, separate } = await start(t)
  for (const node of ['a', 'b', 'c']) nodes.network.cut('z', node)
  t.equal(await electionsWithin(15_000), 2)
  nodes.network.heal()
  await nodes.append()
  separate(leader()!, 'z')
  t.equal(await electionsWithin(5000), 1)
})

t.test('leadership does not move to a primary that would commit with fewer backups', async t => {
  const { nodes, group, electionsWithin } = await start(t)
  await addActiveBackup(nodes, 'y')
  nodes.minActiveBackups.set('c', 2)
  const c = await nodes.restart('c')
  await nodes.settled()
  await virtualTime.sleep(1000)
  await c.administration.transferLeadership('default', 'c')
  t.equal(c.consensus.status(group)!.gateRequired, 2)
  nodes.crash('y')
  t.equal(await electionsWithin(10_000), 0)
})

t.test('a primary that is behind does not hold up the hand-over', async t => {
  const { nodes, leader, electionsWithin, separate } = await start(t)
  nodes.network.filter = (from, to, { message }) =>
    from !== 'a' || to !== 'b' || message.type !== MessageType.append
  await nodes.append()
  separate('a', 'z')
  t.same([await electionsWithin(5000), leader()], [1, 'c'])
})

t.test('a leader that steps down prefers a primary that reaches the backup', async t => {
  const { nodes, group, separate } = await start(t)
  separate('b', 'z')
  await virtualTime.sleep(3000)
  t.equal(await nodes.node('a').consensus.transferLeadership(group), 'c')
})

t.test('the balancer moves no leader to a primary that lacks the backup', async t => {
  const { nodes, separate } = await start(t)
  const { administration } = nodes.node('a')
  for (const context of ['w', 'x', 'y'])
    await administration.createContext({ context, replicationGroup: 'default' })
  await nodes.settled()
  for (const node of ['b', 'c']) separate(node, 'z')
  await virtualTime.sleep(4000)
  const { consensus } = nodes.node('a')
  const terms = () => consensus.groups().map(group => consensus.status(group)!.term)
  const before = terms()
  await virtualTime.sleep(SETTLED_MS)
  t.same(terms(), before)
  t.same(
    administration.contexts().filter(({ context, leader }) => context !== '_admin' && leader !== 'a'),
    []
  )
})
