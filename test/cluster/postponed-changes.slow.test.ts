import t from 'tap'
import { StorageFullError } from '../../src/storage/index.js'
import { createNodes, until } from './memory/memory-nodes.js'

// An unhandled rejection would crash a real server process. Here it fails the test.

t.test('a node with a full disk keeps running, and creates a new context once there is space', async t => {
  const nodes = createNodes(t)
  const [a, b] = await nodes.form('a', 'b', 'c')
  const { store } = b!.disk
  const batch = store.batch.bind(store)
  store.batch = () => ({
    ...batch(),
    write: async () => {
      throw new StorageFullError('the disk of b is full')
    }
  })
  await a!.administration.createContext({ context: 'orders' })
  await until('b knows of orders', () => b!.cluster.admin.metadata.find('orders') !== undefined)
  await b!.cluster.admin.reconciled()
  t.equal(b!.eventStore.has('orders'), false)
  store.batch = batch
  await a!.administration.createContext({ context: 'later' })
  await until('b has both contexts', () => ['orders', 'later'].every(name => b!.eventStore.has(name)))
  t.same(nodes.fatals, [])
})

t.test('a node that cannot remove a file keeps running, and removes it later', async t => {
  const nodes = createNodes(t)
  const [a, b] = await nodes.form('a', 'b', 'c')
  const token = await nodes.append()
  await until('b has the event', () => b!.eventStore.get('default').lastToken() === token)
  const { fs } = b!.disk
  const files = () => fs.paths.filter(path => path.startsWith('/events/default/'))
  fs.injectFault((operation, path) =>
    operation === 'remove' && files().includes(path) ? new Error('EBUSY: a backup reads the file') : undefined
  )
  await a!.administration.deleteContext('default')
  await until('b knows of the deletion', () => b!.cluster.admin.metadata.find('default') === undefined)
  await b!.cluster.admin.reconciled()
  t.not(files().length, 0)
  fs.injectFault(undefined)
  await a!.administration.createContext({ context: 'later' })
  await until('b has the next context', () => b!.eventStore.has('later'))
  await until('the files are removed', () => files().length === 0)
  t.same(nodes.fatals, [])
})

for (const change of ['purge', 'delete and create'])
  t.test(`a delayed removal of an old context keeps the events of its successor: ${change}`, async t => {
    const nodes = createNodes(t)
    const [a] = await nodes.form('a')
    const { administration, eventStore, disk } = a!
    await nodes.append()
    const old = () => disk.fs.paths.filter(path => path.startsWith('/events/default/'))
    disk.fs.injectFault((operation, path) =>
      operation === 'remove' && old().includes(path) ? new Error('EBUSY: a backup reads the file') : undefined
    )
    if (change === 'purge') await t.rejects(administration.purgeContext('default'), /EBUSY/)
    else {
      await t.rejects(administration.deleteContext('default'), /EBUSY/)
      await t.rejects(administration.createContext({ context: 'default' }), /EBUSY/)
    }
    const token = await nodes.append()
    disk.fs.injectFault(undefined)
    await until('the old context is removed', () => old().length === 0 || !eventStore.has('default'))
    t.equal(eventStore.get('default').lastToken(), token)
    const again = await nodes.restart('a')
    t.equal(again.eventStore.get('default').lastToken(), token, 'the events survive a restart')
    t.same(nodes.fatals, [])
  })
