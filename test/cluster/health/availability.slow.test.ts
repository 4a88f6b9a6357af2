import t, { type Test } from 'tap'
import { raftHealth } from '../../../plugins/cluster/health.js'
import type { Finding } from '../../../src/cluster/index.js'
import { MessageType } from '../../../src/consensus/index.js'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { StorageFullError } from '../../../src/storage/index.js'
import { event } from '../../eventstore/store-fixture.js'
import type { MemoryNode } from '../memory/memory-node.js'
import { checkpointed, createNodes, join, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'

/** Forms a cluster of three primaries, and names them by their part in `default`. */
async function form(t: Test) {
  const nodes = createNodes(t)
  nodes.balancesLeaders = false
  const all = await nodes.form('a', 'b', 'c')
  await nodes.append()
  const { group } = all[0]!.cluster.admin.metadata.find('default')!
  const leader = nodes.node(all[0]!.consensus.leaderOf(group)!)
  const [one, other] = all.filter(node => node !== leader) as [MemoryNode, MemoryNode]
  const dropAppendsTo = (...names: string[]) => {
    nodes.network.filter = (_from, to, { group: id, message }) =>
      id !== group || message.type !== MessageType.append || !names.includes(to)
  }
  return { nodes, group, leader, one, other, dropAppendsTo }
}

function findingsOn(node: MemoryNode): readonly Finding[] {
  return node.administration.health().findings
}

function textOn(node: MemoryNode): string {
  return JSON.stringify(findingsOn(node))
}

async function untilFinding(
  node: MemoryNode,
  kind: string,
  meaning = /./,
  context = 'default'
): Promise<Finding> {
  const find = () =>
    findingsOn(node).find(
      one => one.kind === kind && one.contexts.includes(context) && meaning.test(one.meaning)
    )
  await until(`${node.name} reports ${kind}`, () => find() !== undefined).catch((error: Error) => {
    throw new Error(`${error.message}; it reports ${textOn(node)}`)
  })
  return find()!
}

function appendOn({ eventStore }: MemoryNode): Promise<unknown> {
  const aggregates = eventStore.get('default').feature(aggregateFeature)
  return aggregates.append([event('pending', 0)]).catch(() => {})
}

/** Restarts a follower that needs a state transfer, and lets none succeed. */
async function withoutState({ nodes, group, leader }: Awaited<ReturnType<typeof form>>, name: string) {
  const { last } = nodes.node(name).consensus.status(group)!
  const disk = nodes.crash(name)
  await until('the leader has truncated its log', async () => {
    await nodes.append()
    await checkpointed(leader, group)
    await virtualTime.sleep(1000)
    return leader.consensus.status(group)!.first > last + 2
  })
  nodes.network.streamFilter = () => false
  return nodes.start(name, disk)
}

t.test('appends are reported as blocked while the quorum depends on a state transfer', async t => {
  const cluster = await form(t)
  const { nodes, leader, other } = cluster
  const one = await withoutState(cluster, cluster.one.name)
  const detail = async () =>
    (await raftHealth(leader.administration).check()).details![`default.follower.${one.name}.status`]
  await until('the transfer is due', async () => /^awaits a state transfer/.test(String(await detail())))
  t.notMatch(textOn(leader), /commitsBlocked/, 'the other two commit')
  nodes.crash(other.name)
  for (const node of [leader, one]) {
    const { severity, title, meaning } = await untilFinding(node, 'commitsBlocked')
    t.same([severity, title], ['broken', 'Appends to default are blocked'])
    t.match(meaning, `${one.name} must first receive a state transfer`)
    t.match(meaning, `${other.name} does not respond`)
    t.match(textOn(node), `${other.name} is unreachable`)
    t.notMatch(textOn(node), /can append|not affected/)
  }
  nodes.network.streamFilter = () => true
  await nodes.append()
  await untilFinding(leader, 'nodeSilent', /can append/)
})

t.test('appends are reported as blocked if members respond but store nothing', async t => {
  const { nodes, leader, one, other, dropAppendsTo } = await form(t)
  dropAppendsTo(one.name, other.name)
  const append = appendOn(leader)
  for (const node of [leader, one])
    t.same((await untilFinding(node, 'commitsBlocked')).nodes.toSorted(), [one.name, other.name].sort())
  dropAppendsTo()
  await nodes.append()
  await append
  await until('the findings are gone', () => findingsOn(one).length === 0)
})

t.test('appends are reported as blocked if a required active backup responds but stores nothing', async t => {
  const { nodes, leader, dropAppendsTo } = await form(t)
  await join(await nodes.start('d'), leader, [])
  await leader.administration.setMember('default', { node: 'd', role: 'ACTIVE_BACKUP' })
  await nodes.settled()
  dropAppendsTo('d')
  void appendOn(leader)
  t.same((await untilFinding(leader, 'commitsBlocked')).nodes, ['d'])
})

t.test(
  'an idle context is reported as blocked if one follower is down and the other has a full disk',
  async t => {
    const { nodes, leader, one, other } = await form(t)
    await leader.cluster.transferLeadership(leader.cluster.admin.metadata.admin, leader.name)
    await virtualTime.sleep(1000)
    one.disk.fs.injectFault((operation, path) =>
      operation === 'write' && path.startsWith('/log/') ? new StorageFullError('the disk is full') : undefined
    )
    await nodes.append()
    await untilFinding(leader, 'replicaUnhealthy')
    nodes.crash(other.name)
    await untilFinding(
      leader,
      'commitsBlocked',
      new RegExp(`${one.name} has a full or stalled disk`),
      '_admin'
    )
    t.notMatch(textOn(leader), new RegExp(`can append|not affected|${one.name} (is|and \\w are) unreachable`))
  }
)

t.test('a context that keeps committing with a bare quorum is never reported as blocked', async t => {
  const { nodes, leader, other } = await form(t)
  nodes.crash(other.name)
  const kinds = new Set<string>()
  const aggregates = leader.eventStore.get('default').feature(aggregateFeature)
  for (let i = 0; i < 60; i++) {
    const append = aggregates.append([event('busy', i)])
    for (const { kind, contexts } of findingsOn(leader)) if (contexts.includes('default')) kinds.add(kind)
    await Promise.all([append, virtualTime.sleep(100)])
  }
  t.same([...kinds], ['nodeSilent'])
})

t.test('a node that its peers cannot call says that it hears no leader, and claims no election', async t => {
  const { nodes, leader, one, other } = await form(t)
  const deaf = await nodes.start(one.name, nodes.crash(one.name))
  for (const { name } of [leader, other]) {
    nodes.network.cut(name, deaf.name)
    nodes.links.pipeOf(name, deaf.name).isStuck = true
    deaf.cluster.reports.forget(name)
  }
  const { title, meaning } = await untilFinding(deaf, 'nodeCutOff')
  t.equal(title, `${deaf.name} does not hear from a leader of _admin and default`)
  t.match(meaning, `no connection from there arrives at ${deaf.name}:8224`)
  t.notMatch(textOn(deaf), /elect/)
})

t.test('a node that reaches only a follower says that it is cut off from the leader', async t => {
  const { nodes, leader, one } = await form(t)
  await leader.cluster.transferLeadership(leader.cluster.admin.metadata.admin, leader.name)
  const areConnected = nodes.areConnected.bind(nodes)
  nodes.areConnected = (...pair) =>
    !(pair.includes(leader.name) && pair.includes(one.name)) && areConnected(...pair)
  nodes.network.cut(leader.name, one.name)
  nodes.network.cut(one.name, leader.name)
  nodes.links.cut(leader.name, one.name)
  nodes.connectionsChanged()
  for (const context of ['default', '_admin'])
    t.same((await untilFinding(one, 'nodeCutOff', /still have a leader/, context)).nodes, [one.name])
  t.notMatch(textOn(one), /elect/)
})

t.test('no quorum-loss recovery is advised while a primary that is being demoted still votes', async t => {
  const nodes = createNodes(t)
  const [a, b] = (await nodes.form('a', 'b', 'c')) as [MemoryNode, MemoryNode]
  await a.administration.removeMember('default', 'c')
  await nodes.settled()
  const { group } = a.cluster.admin.metadata.find('default')!
  nodes.network.filter = (_from, _to, sent) => sent.group !== group
  await until('the context has no leader', () => [a, b].every(node => !node.consensus.leaderOf(group)))
  await a.administration.setMember('default', { node: 'a', role: 'PASSIVE_BACKUP' })
  await untilFinding(a, 'noLeader')
  await virtualTime.sleep(1000)
  t.notMatch(textOn(a) + textOn(b), /copiesLost/)
})

t.test('nor by a new member that has not heard who the primaries are', async t => {
  const nodes = createNodes(t)
  const [a] = (await nodes.form('a')) as [MemoryNode]
  const { group } = a.cluster.admin.metadata.find('default')!
  nodes.network.filter = (_from, _to, sent) => sent.group !== group
  const b = await nodes.start('b')
  await join(b, a)
  await until('b runs the group', () => b.consensus.status(group) !== undefined)
  nodes.crash('a')
  t.same((await untilFinding(b, 'noMajority')).nodes, ['a'])
})

t.test('nor for a node that has missed the response to its registration', async t => {
  const nodes = createNodes(t)
  const [a] = (await nodes.form('a')) as [MemoryNode]
  const b = await nodes.start('b')
  const lostResponse = t.capture(b.cluster.admin, 'join', () =>
    Promise.reject(new Error('the connection broke'))
  )
  await t.rejects(join(b, a, []))
  lostResponse.restore()
  const roles = ['a', 'b'].map(node => ({ node, role: 'PRIMARY' }))
  await a.administration.createContext({ context: 'orders', roles })
  const { actions } = await untilFinding(a, 'copiesLost', /has been registered/, 'orders')
  t.match(actions[0], { kind: 'run', node: 'b', args: ['register-node'] })
  await join(b, a, [])
  await nodes.append('orders')
})
