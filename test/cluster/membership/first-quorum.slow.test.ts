import t from 'tap'
import type { Administration } from '../../../src/cluster/index.js'
import type { MemoryNode } from '../memory/memory-node.js'
import { createNodes, join, type MemoryNodes, rolesOf, until } from '../memory/memory-nodes.js'

const primaries = (...nodes: string[]) => nodes.map(node => ({ node, role: 'PRIMARY' }))
const REFUSAL = { code: 'AXONIQ-2107', message: /orders needs c to elect its first leader/ }

/** Forms a three-node cluster, and creates `orders` on the given nodes while c is down. */
async function createWithoutC(nodes: MemoryNodes, ...initialMembers: string[]) {
  const [{ administration }] = (await nodes.form('a', 'b', 'c')) as [MemoryNode]
  for (const context of ['_admin', 'default']) await administration.transferLeadership(context, 'a')
  const disk = nodes.crash('c')
  await administration.createContext({ context: 'orders', roles: primaries(...initialMembers) })
  return { administration, disk }
}

const CHANGES: Record<string, (administration: Administration) => Promise<void>> = {
  removed: administration => administration.removeMember('orders', 'c'),
  unregistered: administration => administration.removeNode('c'),
  'made MESSAGING_ONLY': administration =>
    administration.setMember('orders', { node: 'c', role: 'MESSAGING_ONLY' })
}

for (const [how, change] of Object.entries(CHANGES))
  t.test(`an initial member whose vote is needed cannot be ${how} before the first election`, async t => {
    const nodes = createNodes(t)
    const { administration, disk } = await createWithoutC(nodes, 'b', 'c')
    await t.rejects(change(administration), REFUSAL)
    t.strictSame(rolesOf(administration, 'orders'), { b: 'PRIMARY', c: 'PRIMARY' })

    await nodes.start('c', disk)
    await change(administration)
    await nodes.settled()
    t.equal(await nodes.append('orders'), 0)
  })

t.test('an initial member can be removed immediately if the others form a quorum', async t => {
  const nodes = createNodes(t)
  const { administration } = await createWithoutC(nodes, 'a', 'b', 'c')
  await administration.removeMember('orders', 'c')
  await administration.removeMember('orders', 'b')
  await nodes.settled()
  t.strictSame(rolesOf(administration, 'orders'), { a: 'PRIMARY' })
  t.equal(await nodes.append('orders'), 0)
})

t.test('an initial member of a context that has lost its leader can be removed', async t => {
  const nodes = createNodes(t)
  const [{ administration }] = (await nodes.form('a', 'b', 'c')) as [MemoryNode]
  await administration.createContext({ context: 'orders', roles: primaries('b', 'c') })
  await nodes.append('orders')
  const disk = nodes.crash('c')
  const leader = () => administration.contexts().find(({ context }) => context === 'orders')!.leader
  await until('orders has no leader', () => leader() === null)
  await administration.removeMember('orders', 'c')
  await nodes.start('c', disk)
  await nodes.settled()
  t.equal(await nodes.append('orders'), 1)
})

t.test('two initial members cannot be removed concurrently if the quorum needs one of them', async t => {
  const nodes = createNodes(t)
  const [a] = (await nodes.form('a')) as [MemoryNode]
  for (const name of ['b', 'c']) await join(await nodes.start(name), a, [])
  await nodes.settled()
  for (const name of ['b', 'c']) nodes.crash(name)
  await a.administration.createContext({ context: 'orders', roles: primaries('a', 'b', 'c') })
  const [first, second] = ['b', 'c'].map(name => a.administration.removeMember('orders', name))
  await Promise.all([first, t.rejects(second!, REFUSAL)])
})
