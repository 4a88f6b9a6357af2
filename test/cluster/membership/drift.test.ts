import t from 'tap'
import { MessageType } from '../../../src/consensus/index.js'
import { createNodes, type MemoryNodes, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'

/** Forms a cluster of a, b and c, in which a leads `default`. */
async function form(nodes: MemoryNodes) {
  nodes.balancesLeaders = false
  const [a] = await nodes.form('a', 'b', 'c')
  const { consensus, cluster } = a!
  const { group } = cluster.admin.metadata.find('default')!
  const memberC = () => consensus.membershipOf(group)!.members.find(({ node }) => node === 'c')!
  const demoteC = () =>
    consensus.proposeMembership(group, [{ kind: 'role', id: memberC().id, role: 'PASSIVE_BACKUP' }])
  return { a: a!, group, memberC, demoteC }
}

t.test('a change that a leader with stale metadata has made is corrected', async t => {
  const { memberC, demoteC } = await form(createNodes(t))
  await demoteC()
  t.equal(memberC().role, 'PASSIVE_BACKUP')
  await until('c is a primary again', () => memberC().role === 'PRIMARY')
})

t.test("a change is not reported as complete while an earlier leader's entry may still undo it", async t => {
  const nodes = createNodes(t)
  const { a, group, memberC, demoteC } = await form(nodes)
  const { filter } = nodes.network
  nodes.network.filter = (from, to, sent) =>
    filter(from, to, sent) && !(sent.group === group && sent.message.type === MessageType.append)
  // This bypasses the reconciler, which then knows as little about the entry as that of a new leader would.
  demoteC().catch(() => {})
  for (const role of ['PASSIVE_BACKUP', 'PRIMARY'])
    await a.administration.setMember('default', { node: 'c', role })
  await virtualTime.sleep(2000)
  t.notOk(nodes.isSettled)
  nodes.network.filter = filter
  await nodes.settled()
  t.equal(memberC().role, 'PRIMARY')
})
