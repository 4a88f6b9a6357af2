import t from 'tap'
import { clusterHealth, raftHealth } from '../../../plugins/cluster/health.js'
import { replicationMetrics } from '../../../plugins/cluster/metrics.js'
import { stagedCluster } from '../../support/staged-cluster.js'

function threeNodes() {
  const administration = stagedCluster()
  administration.form('default')
  for (const name of ['node-2', 'node-3']) administration.addNode(name)
  return administration
}

t.test('a node that is in no cluster is healthy', async t => {
  const administration = stagedCluster()
  t.same(await raftHealth(administration).check(), { status: 'UP', details: {} })
  t.same(await clusterHealth(administration).check(), {
    status: 'UP',
    details: { name: 'c1' }
  })
})

t.test('a node that can not find its cluster says why', async t => {
  const reason = 'No cluster node responds at node-2:8224'
  const { check } = clusterHealth(stagedCluster(), { reason })
  t.same(await check(), { status: 'WARN', details: { notJoined: reason } })
})

t.test('raft health names the leaders, and how far followers are behind', async t => {
  const administration = threeNodes()
  administration.addContext('orders', 'default')
  const { check } = raftHealth(administration)
  t.match(await check(), {
    status: 'UP',
    details: {
      '_admin.leader': 'node-1',
      'default.leader': 'node-1',
      'orders.leader': 'node-1',
      'default.follower.node-2.status': 'up to date'
    }
  })
  administration.follow('node-3', { behindEntries: 5, behindBytes: 700, behindMs: 60_400 })
  const behind = '5 entries, 700 bytes and 60 s behind'
  t.match(await check(), { status: 'WARN', details: { 'orders.follower.node-3.status': behind } })
  administration.follow('node-3', { isAnswering: false })
  t.match(await check(), { status: 'WARN', details: { 'orders.follower.node-3.status': /not responding/ } })
  administration.follow('node-3', {})
  administration.disturb('default', { leader: null })
  t.match(await check(), { status: 'WARN', details: { 'default.leader': null } })
  administration.disturb('_admin', { leader: null })
  t.match(await check(), { status: 'DOWN' })
})

t.test('cluster health has the connections, and the findings of the health report', async t => {
  const administration = threeNodes()
  const { check } = clusterHealth(administration)
  const connections = { name: 'c1', 'node-2.connection': 'connected', 'node-3.connection': 'connected' }
  t.same(await check(), { status: 'UP', details: connections })
  administration.connect('node-3', false)
  const { status, details } = await check()
  t.equal(status, 'WARN')
  const { findings, ...others } = details!
  t.match(findings, [
    { kind: 'nodeSilent', nodes: ['node-3'], remedy: /myelin unregister-node -n node-3/, since: Number }
  ])
  t.same(others, { ...connections, 'node-3.connection': 'not connected' })
  administration.connect('node-2', false)
  t.match(await check(), { status: 'DOWN' })
  administration.connect('node-2', true)
  administration.connect('node-3', true)
  t.same(await check(), { status: 'UP', details: connections })
})

t.test('metrics show the lag of each member in each context', async t => {
  const administration = threeNodes()
  administration.connect('node-3', false)
  administration.follow('node-3', { behindEntries: 5, behindBytes: 700, behindMs: 1500 })
  const found = [...replicationMetrics(administration).measurements()]
  const value = (name: string, tags: object) =>
    found.find(figure => figure.name === name && JSON.stringify(figure.tags) === JSON.stringify(tags))?.value
  const tags = { context: 'default', node: 'node-3' }
  t.equal(value('myelin.replication.lag.entries', tags), 5)
  t.equal(value('myelin.replication.lag.time', tags), 1.5)
})
