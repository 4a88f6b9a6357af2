import t, { type Test } from 'tap'
import { createNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

/** Longer than the pause after which a pin or the balancer moves a leader. */
const SETTLED_MS = 80_000

/** Starts three primaries and the active backup `z`. Leadership of `default` is pinned to `a`. */
async function start(t: Test) {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  const z = await nodes.start('z')
  await z.administration.join({
    first: { host: 'a', port: 8224 },
    contexts: ['default'],
    role: 'ACTIVE_BACKUP'
  })
  await nodes.settled()
  await a!.administration.transferLeadership('default', 'a')
  const { group } = a!.cluster.admin.metadata.find('default')!
  await until('the backup is required', () => a!.consensus.status(group)!.gateRequired === 1)
  const leader = () => a!.consensus.leaderOf(group)
  const electionsWithin = async (ms: number) => {
    const { term } = a!.consensus.status(group)!
    await virtualTime.sleep(ms)
    return a!.consensus.status(group)!.term - term
  }
  return { nodes, leader, electionsWithin }
}

t.test('a leader that loses only its active backup hands over to a primary that reaches it', async t => {
  const { nodes, leader, electionsWithin } = await start(t)
  for (const node of ['a', 'b']) {
    nodes.network.cut(node, 'z')
    nodes.network.cut('z', node)
  }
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

t.test('the balancer moves no leader to a primary that lacks the backup', async t => {
  const { nodes } = await start(t)
  const { administration } = nodes.node('a')
  for (const context of ['w', 'x', 'y'])
    await administration.createContext({ context, replicationGroup: 'default' })
  await nodes.settled()
  for (const node of ['b', 'c']) {
    nodes.network.cut(node, 'z')
    nodes.network.cut('z', node)
  }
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
