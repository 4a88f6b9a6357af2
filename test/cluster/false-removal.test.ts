import t from 'tap'
import { ADMIN_GROUP } from '../../src/cluster/metadata/names.js'
import { FOUNDER } from '../../src/cluster/metadata/records.js'
import { Removals } from '../../src/cluster/replicas/removals.js'
import { ClusterCalls } from '../../src/cluster/rpc/protocol.js'
import { nodesOf } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

t.test('a node without the configuration does not tell the founder that it was removed', async t => {
  const nodes = nodesOf(t)
  await nodes.form('a')
  await nodes.start('b')
  const calls = new ClusterCalls(nodes.links.callsOf('a'), virtualTime)
  t.match(await calls.removal('b', { group: ADMIN_GROUP, member: FOUNDER }), { isRemoved: false })
})

t.test('the founder does not believe release 0.2.0, which says so while it starts', async t => {
  const believes = (member: number, answer: { isRemoved: boolean; hasConfiguration?: boolean }) =>
    new Removals({ removal: async () => answer }, { status: () => undefined }).has(ADMIN_GROUP, member, ['b'])
  t.notOk(await believes(FOUNDER, { isRemoved: true }))
  t.ok(await believes(FOUNDER, { isRemoved: true, hasConfiguration: true }))
  t.ok(await believes(FOUNDER + 1, { isRemoved: true }))
})
