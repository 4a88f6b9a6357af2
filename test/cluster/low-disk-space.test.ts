import t from 'tap'
import { createNodes, until } from './memory/memory-nodes.js'

t.test('a leader that is low on disk space transfers leadership, and appends continue', async t => {
  const nodes = createNodes(t)
  const members = await nodes.form('a', 'b', 'c')
  const { group } = members[0]!.cluster.admin.metadata.find('default')!
  const leader = () => members.find(({ consensus }) => consensus.status(group)?.role === 'leader')
  await until('default has a leader', () => leader() !== undefined)
  const first = leader()!
  first.disk.fs.freeBytes = () => Promise.resolve(500)
  await until('the node rejects appends', () => first.eventStore.lowDiskSpaceReason !== undefined)
  await until('another node is leader', () => leader() !== undefined && leader() !== first)
  const token = await nodes.append()
  await until('the first node has the event', () => first.eventStore.get('default').lastToken() === token)
})
