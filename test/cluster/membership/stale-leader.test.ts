import t from 'tap'
import { createNodes, until } from '../memory/memory-nodes.js'

t.test('a leader with a stale configuration does not undo later changes', async t => {
  const nodes = createNodes(t)
  const [a, b, , d] = await nodes.form('a', 'b', 'c', 'd')
  const { administration, cluster, consensus } = a!
  const { group } = cluster.admin.metadata.find('default')!
  for (const context of ['_admin', 'default']) await administration.transferLeadership(context, 'a')
  await administration.removeMember('default', 'd')
  const { revision } = cluster.admin.metadata.groupOf({ replicationGroup: 'default' })
  const known = () => b!.cluster.admin.metadata
  await until(
    'b knows of the removal',
    () => known().groupOf({ replicationGroup: 'default' }).revision === revision
  )
  const { filter } = nodes.network
  nodes.network.filter = (from, to, message) =>
    filter(from, to, message) && !(to === 'b' && message.group === 0)
  await until('d has left default', () => !d!.eventStore.has('default'))
  await administration.setMember('default', { node: 'd', role: 'PRIMARY' })
  await until('d is a member again', () =>
    consensus.status(group)!.membership.members.some(({ node, role }) => node === 'd' && role === 'PRIMARY')
  )
  t.ok(known().find('default')!.settled < revision, 'b still sees the removal of d as pending')

  await administration.transferLeadership('default', 'b')
  const members = () => b!.consensus.status(group)!.membership.members.length
  const waitsFor = () => b!.cluster.reports.waitsFor(group) ?? ''
  await until(
    'b has removed a member or is waiting for the latest configuration',
    () => members() < 4 || waitsFor().includes('latest cluster configuration')
  )
  nodes.network.filter = filter
  await nodes.settled()
  const token = await nodes.append()
  await until('d has the next event', () => d!.eventStore.get('default').lastToken() === token)
})
