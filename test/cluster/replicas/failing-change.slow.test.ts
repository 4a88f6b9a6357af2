import t from 'tap'
import { ADMIN_GROUP } from '../../../src/cluster/metadata/names.js'
import { StorageFullError } from '../../../src/storage/index.js'
import type { MemoryNode } from '../memory/memory-node.js'
import { checkpointed, createNodes, until } from '../memory/memory-nodes.js'

const findingsOf = ({ administration }: MemoryNode) => administration.health().findings

t.test(
  'a context that cannot be preserved is reported, and blocks neither other contexts nor the journal',
  async t => {
    const nodes = createNodes(t)
    const [a, b] = (await nodes.form('a', 'b')) as [MemoryNode, MemoryNode]
    await a.administration.createContext({ context: 'old' })
    await nodes.append('old')
    await until('b has the event', () => b.eventStore.knownHead('old') === 1)
    const { group } = a.cluster.admin.metadata.find('old')!
    b.disk.fs.injectFault((_, path) => (path.includes('/preserved/') ? new Error('EACCES') : undefined))
    await a.administration.deleteContext('old', { preserveEventStore: true })
    for (const node of [a, b]) {
      await until(`${node.name} reports the failure`, () =>
        findingsOf(node).some(({ kind }) => kind === 'changeFailing')
      )
      t.match(findingsOf(node), [{ nodes: ['b'], contexts: ['old'], meaning: /EACCES/ }])
    }

    await a.administration.createContext({ context: 'new' })
    await nodes.append('new')
    await until('b has the new context', () => b.eventStore.knownHead('new') === 1)
    await checkpointed(b, ADMIN_GROUP)
    t.ok(
      b.journal.firstIndex(group) > b.journal.lastIndex(group),
      'the journal keeps no entries of the deleted context'
    )

    b.disk.fs.injectFault(undefined)
    await until('the retry has succeeded', () => findingsOf(a).length === 0)
    t.ok(await b.disk.fs.exists('/events/old/preserved/manifest'))
  }
)

t.test('no data of a deleted context remains in the journal, even after a crash', async t => {
  const nodes = createNodes(t)
  const [a] = (await nodes.form('a')) as [MemoryNode]
  await a.administration.createContext({ context: 'tenant' })
  await nodes.append('tenant')
  const { fs } = a.disk
  const filesWithEvent = () =>
    fs.paths.filter(path => fs.contentOf(path).includes('id-'.concat(String(lastId))))
  const lastId = Number(nodes.randomId().slice(3)) - 1
  t.match(filesWithEvent().join(), /journal/)
  await a.eventStore.erasure.stop()
  await a.administration.deleteContext('tenant')
  await checkpointed(a, ADMIN_GROUP)
  const { eventStore } = await nodes.restart('a')
  await until('the erasure is finished', () => eventStore.erasure.pendingCount === 0)
  t.strictSame(filesWithEvent(), [])
})

t.test('a context that was created on a full disk is preserved after a restart', async t => {
  const nodes = createNodes(t)
  const [a, b] = (await nodes.form('a', 'b', 'c')) as [MemoryNode, MemoryNode]
  const { fs } = b.disk
  const full = new StorageFullError('the disk is full')
  fs.injectFault((operation, path) => (operation === 'write' && path.includes('/old/') ? full : undefined))
  await a.administration.createContext({ context: 'old' })
  await until(
    'b has attempted to create the context',
    () => b.eventStore.has('old') || findingsOf(b).length > 0
  )
  fs.injectFault((_, path) => (path.includes('/preserved/') ? new Error('EACCES') : undefined))
  await nodes.append('old')
  await until('b has the event', () => b.eventStore.knownHead('old') === 1)
  await a.administration.deleteContext('old', { preserveEventStore: true })
  await until('b has failed to preserve the store', () =>
    findingsOf(b).some(({ meaning }) => /EACCES/.test(meaning))
  )
  await checkpointed(b, ADMIN_GROUP)

  fs.injectFault(undefined)
  const restarted = await nodes.restart('b')
  t.strictSame(restarted.cluster.reports.failingOn('b'), [])
  t.ok(await fs.exists('/events/old/preserved/manifest'))
})
