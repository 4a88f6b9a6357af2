import t from 'tap'
import { ADMIN_GROUP } from '../../src/cluster/metadata/names.js'
import type { MemoryDisk, MemoryNode } from './memory/memory-node.js'
import { checkpointed, createNodes, join, until, withoutJournal } from './memory/memory-nodes.js'

function hasEvent({ name, eventStore }: MemoryNode, token: number, context = 'default'): Promise<void> {
  return until(`${name} has event ${token} of ${context}`, () =>
    eventStore.stores().some(store => store.name === context && store.lastToken() >= token)
  )
}

function untilReported({ name, administration }: MemoryNode, text: RegExp): Promise<void> {
  return until(`${name} reports ${text}`, () => text.test(JSON.stringify(administration.health())))
}

t.test('members that lose their journals one after another rejoin, and never use their old ids', async t => {
  const nodes = createNodes(t)
  await nodes.form('a', 'b', 'c')
  for (const name of ['a', 'b', 'a']) {
    await hasEvent(nodes.node(name), await nodes.append())
    const oldId = nodes.node(name).cluster.admin.ownId!
    const disk = await withoutJournal(nodes, name)
    const token = await nodes.append()
    const before = nodes.network.sent.length
    const node = await nodes.start(name, disk)
    node.eventStore.removal.quarantineContext = async () => void t.fail('the events must not be quarantined')
    t.equal(node.administration.isRejoining, true)
    await until('the node has regained its roles', () => !node.administration.isRejoining)
    await hasEvent(node, token)
    await nodes.settled()
    await untilReported(node, /"works"/)
    const sent = nodes.network.sent.slice(before).filter(({ from }) => from === name)
    const ids = new Set(sent.flatMap(({ messages }) => messages.map(({ message }) => message.from)))
    t.ok(ids.has(node.cluster.admin.ownId!))
    t.notOk(ids.has(oldId))
    const { membership } = node.consensus.status(ADMIN_GROUP)!
    t.ok(membership.removed?.includes(oldId), 'votes under the old id no longer count')
  }
  await hasEvent(await nodes.restart('a'), await nodes.append())
  t.same(nodes.fatals, [])
})

t.test('events that a rejoining member discards cannot come back after a power loss', async t => {
  const nodes = createNodes(t)
  const [, , c] = await nodes.form('a', 'b', 'c')
  await hasEvent(c!, await nodes.append())
  await checkpointed(c!, ...c!.consensus.groups())
  await c!.eventStore.checkpointer.stop()
  await hasEvent(c!, await nodes.append())
  await c!.eventStore.get('default').state.syncEvents()
  const disk = nodes.crash('c')
  for (const path of disk.fs.paths.filter(path => path.startsWith('/log/'))) await disk.fs.remove(path)

  const file = [...disk.fs.files].find(([path]) => path.endsWith('.events'))![1]
  const sizeBefore = file.size
  const { checkpointer } = (await nodes.start('c', disk)).eventStore
  const put = checkpointer.put.bind(checkpointer)
  // Once the checkpoint has the new member id, a restart compares the events with the new journal.
  const durableSize = await new Promise<number>(resolve => {
    checkpointer.put = (group, ...rest) => {
      if (group !== ADMIN_GROUP) resolve(file.syncedContent.length)
      return put(group, ...rest)
    }
  })
  t.ok(durableSize < sizeBefore)
})

t.test('a member without a journal does not help elect a node that lacks an event', async t => {
  const nodes = createNodes(t)
  await nodes.form('a', 'b', 'c')
  const ofC = nodes.crash('c')
  const token = await nodes.append()
  const ofB = await withoutJournal(nodes, 'b')
  const ofA = nodes.crash('a')
  const c = await nodes.start('c', ofC)
  await nodes.start('b', ofB)
  const b = await nodes.restart('b')
  await untilReported(c, /Start a again/)
  t.same(b.consensus.groups(), [], 'no group runs, even after a second start')
  await nodes.start('a', ofA)
  for (const node of [b, c]) await hasEvent(node, token)
})

t.test(
  'a context created after the last checkpoint of _admin does not run under the old member id',
  async t => {
    const nodes = createNodes(t)
    const [a, , c] = await nodes.form('a', 'b', 'c')
    await checkpointed(c!, 0)
    await c!.eventStore.checkpointer.stop()
    await a!.administration.createContext({ context: 'young' })
    await hasEvent(c!, await nodes.append('young'), 'young')
    const disk = nodes.crash('c')
    for (const path of disk.fs.paths.filter(path => path.startsWith('/log/'))) await disk.fs.remove(path)
    const again = await nodes.start('c', disk)
    const ids = new Set<number | undefined>()
    again.consensus.subscribe({ created: group => void ids.add(again.consensus.membershipOf(group)?.self) })
    await hasEvent(again, await nodes.append('young'), 'young')
    t.same([...ids], [again.cluster.admin.ownId])
  }
)

t.test(
  'the only replica of a context keeps working, and lost events of other contexts are fetched',
  async t => {
    const nodes = createNodes(t)
    const [a, , c] = await nodes.form('a', 'b', 'c')
    await a!.administration.createContext({ context: 'own', roles: [{ node: 'c', role: 'PRIMARY' }] })
    await nodes.append('own')
    const token = await nodes.append()
    await hasEvent(c!, token)
    await hasEvent(await nodes.start('c', await withoutJournal(nodes, 'c', '/events/default/')), token)
    t.equal(await nodes.append('own'), 1)
    await nodes.settled()
    await nodes.restart('c')
    t.equal(await nodes.append('own'), 2)
  }
)

t.test('a removed node does not become a member again by losing its journal', async t => {
  const nodes = createNodes(t)
  const [a, b] = await nodes.form('a', 'b', 'c')
  const disk = await withoutJournal(nodes, 'c')
  await a!.administration.removeNode('c')
  await until('c is forgotten', () => [a!, b!].every(node => node.cluster.admin.metadata.nodes.length === 2))
  const c = await nodes.start('c', disk)
  await until('c has left', () => c.cluster.admin.membershipState?.kind === 'left')
  await join(c, a!)
  await hasEvent(c, await nodes.append())
  t.same(nodes.fatals, [])
})

t.test('if all journals are lost, the nodes propose a remedy that keeps the events', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  const token = await nodes.append()
  await hasEvent(a!, token)
  const lost = a!.administration.cluster!
  const disks = new Map<string, MemoryDisk>()
  for (const name of ['a', 'b', 'c']) disks.set(name, await withoutJournal(nodes, name))
  for (const [name, disk] of disks) await nodes.start(name, disk)
  await untilReported(nodes.node('a'), new RegExp(`also lost its journal.*continue-alone=${lost}`))
  await nodes.start('a', nodes.crash('a'), lost)
  t.equal(await nodes.append(), token + 1)
  const alone = await nodes.restart('a')
  for (const name of ['b', 'c']) nodes.crash(name)
  await join(await nodes.start('b'), alone)
  await hasEvent(nodes.node('b'), token + 1)
  await nodes.settled()
})

t.test(
  'a replica whose group has lost its quorum is kept, and can be used for quorum-loss recovery',
  async t => {
    const nodes = createNodes(t)
    const [a, b] = await nodes.form('a', 'b', 'c')
    const roles = ['a', 'b'].map(node => ({ node, role: 'PRIMARY' }))
    await a!.administration.createContext({ context: 'pair', roles })
    await hasEvent(b!, await nodes.append('pair'), 'pair')
    const again = await nodes.start('b', await withoutJournal(nodes, 'b'))
    await hasEvent(again, await nodes.append())
    await untilReported(
      a!,
      /copiesLost.*The only remaining replica, on a, does not form a quorum.*continue-alone/
    )
    await nodes.start('b', nodes.crash('b'), a!.administration.cluster)
    for (const name of ['a', 'c']) nodes.crash(name)
    t.equal(await nodes.append('pair'), 1)
    await nodes.settled()
  }
)

t.test('quorum-loss recovery works on a node that has its new id but has had no leader since', async t => {
  const nodes = createNodes(t)
  const [a, , c] = await nodes.form('a', 'b', 'c')
  await hasEvent(c!, await nodes.append())
  const disk = await withoutJournal(nodes, 'c')
  nodes.network.filter = (from, to) => from !== 'c' && to !== 'c'
  const again = await nodes.start('c', disk)
  await until('c has a new id', () => !again.cluster.admin.isJournalLost)
  for (const name of ['a', 'b']) nodes.crash(name)
  await nodes.start('c', nodes.crash('c'), a!.administration.cluster)
  t.equal(await nodes.append(), 1)
  await nodes.settled()
})
