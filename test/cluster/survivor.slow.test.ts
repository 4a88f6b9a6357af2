import t from 'tap'
import { Gate } from './memory/gate.js'
import { checkpointed, createNodes, until } from './memory/memory-nodes.js'

const MESSAGES = 3

t.test(
  'a survivor can recover even if it has not yet received the events of one of its contexts',
  async t => {
    const nodes = createNodes(t)
    const [a, b] = await nodes.form('a', 'b')
    await nodes.append()
    await a!.administration.createContext({ context: 'orders', roles: [{ node: 'a', role: 'PRIMARY' }] })
    await nodes.settled()
    nodes.network.streamFilter = () => false
    await a!.administration.setMember('orders', { node: 'b', role: 'PRIMARY' })
    const { group } = a!.cluster.admin.metadata.find('orders')!
    await until('b waits for orders', () => b!.consensus.status(group) !== undefined)
    await checkpointed(b!, 0)
    const lost = b!.administration.cluster!
    nodes.crash('a')
    const alone = await nodes.start('b', nodes.crash('b'), lost)
    await nodes.append()
    t.not(alone.administration.cluster, lost)
    await alone.administration.purgeContext('orders')
    t.equal(await nodes.append('orders'), 0, 'a purged context starts empty')
  }
)

t.test('a survivor that restarts accepts nothing from its former cluster', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  await nodes.append()
  await checkpointed(a!, 0)
  const lost = a!.administration.cluster!
  const [ofA, ofB, ofC] = ['a', 'b', 'c'].map(name => nodes.crash(name))
  await nodes.start('a', ofA, lost)
  // The other nodes were not lost after all, and never learn of the recovery.
  nodes.links.reachesOtherClusters = false
  const b = await nodes.start('b', ofB)
  const c = await nodes.start('c', ofC)
  await until('b and c have elected a leader', () => ['b', 'c'].includes(b.consensus.leaderOf(0) ?? ''))

  // Simulate a large event store that opens slowly, so that the _admin group runs first.
  const gate = new Gate()
  const disk = nodes.crash('a')
  const list = disk.fs.list.bind(disk.fs)
  disk.fs.list = path => (path.startsWith('/events') ? gate.opened.then(() => list(path)) : list(path))
  const starting = nodes.start('a', disk)
  await until('the _admin group is running on a', () => nodes.node('a').consensus.status(0) !== undefined)
  const { sent } = nodes.network
  const before = sent.length
  const toA = () => sent.slice(before).filter(({ from, to }) => from !== 'a' && to === 'a')
  await until('b and c have sent messages to a', () => toA().length >= MESSAGES)
  gate.open()
  await starting
  await b.administration.createContext({ context: 'orders' })
  for (const node of [b, c]) {
    await until(`${node.name} has the next context`, () => node.eventStore.has('orders'))
    t.equal(node.eventStore.has('default'), true, `${node.name} keeps its context`)
  }
})

t.test('quorum-loss recovery requires the full id of the lost cluster, not a prefix', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b')
  await checkpointed(a!, 0)
  const lost = a!.administration.cluster!
  const disk = nodes.crash('a')
  await t.rejects(nodes.start('a', disk, lost.slice(0, -1)), { message: new RegExp(`full id: ${lost}$`) })
})

t.test('a survivor that starts slowly never connects to its former cluster', async t => {
  const nodes = createNodes(t)
  const [a, , c] = await nodes.form('a', 'b', 'c')
  const token = await nodes.append()
  await until('c has the event', () => c!.eventStore.get('default').lastToken() === token)
  await checkpointed(c!, 0)
  const lost = a!.administration.cluster!
  const gate = new Gate()
  const disk = nodes.crash('c')
  const list = disk.fs.list.bind(disk.fs)
  disk.fs.list = path => (path.startsWith('/events') ? gate.opened.then(() => list(path)) : list(path))
  const starting = nodes.start('c', disk, lost)
  const survivor = nodes.node('c')
  const described = { ...survivor.describe(), tags: { zone: 'another' } }
  survivor.describe = () => ({ ...described, disk: survivor.journal.identity ?? 0 })
  const setCluster = survivor.link.setCluster.bind(survivor.link)
  const clusters: (string | undefined)[] = []
  survivor.link.setCluster = cluster => {
    clusters.push(cluster)
    setCluster(cluster)
  }
  const { admin } = survivor.cluster
  await until('the survivor has recorded its new description', () =>
    admin.metadata.nodes.some(({ tags }) => tags.zone !== undefined)
  )
  t.notOk(
    clusters.includes(lost),
    'otherwise the other nodes would learn that they were removed, and delete their data'
  )
  gate.open()
  await starting
  for (const node of [a!, survivor]) t.equal(node.eventStore.get('default').lastToken(), token)
})
