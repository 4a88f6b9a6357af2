import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ContextDirectories } from '../../src/eventstore/replica/directory/context-directories.js'
import { RepairDirectories } from '../../src/eventstore/replica/integrity/repair-directories.js'
import { MemoryKeyValueStore, NodeFileSystem } from '../../src/storage/index.js'

const SEGMENT = '00000000000000000000.events'

t.test(
  "stores a context's events in a directory named after it, unless that path has another use",
  async t => {
    const directory = t.testdir({
      state: { db: {}, 'store.json': '{}' },
      empty: {},
      file: 'text',
      mine: { [SEGMENT]: '' },
      older: { [SEGMENT]: '', 'store.json': '{}' }
    })
    const usedPaths = ['later', 'Upper', 'outer/inner', 'older'].map(name => join(directory, name))
    const locations = new ContextDirectories({
      fs: new NodeFileSystem(),
      directory,
      suffix: '.events',
      usedPaths
    })
    const expected = {
      orders: 'orders',
      empty: 'empty',
      mine: 'mine',
      state: 'context.state',
      file: 'context.file',
      later: 'context.later',
      upper: 'context.upper',
      outer: 'context.outer',
      // Earlier versions could leave events in a directory that also has another use.
      older: 'older'
    }
    for (const [name, location] of Object.entries(expected))
      t.equal(await locations.resolve(name), join(directory, location))
  }
)

t.test('a context keeps its directory when another use of its name starts or stops', async t => {
  const directory = t.testdir({ state: { 'store.json': '{}' } })
  const options = { fs: new NodeFileSystem(), directory, suffix: '.events' }
  const location = await new ContextDirectories({ ...options, usedPaths: [] }).resolve('state')
  mkdirSync(location)
  t.equal(await new ContextDirectories({ ...options, usedPaths: [] }).resolve('state'), location)
  const own = join(directory, 'orders')
  mkdirSync(own)
  writeFileSync(join(own, SEGMENT), '')
  t.equal(await new ContextDirectories({ ...options, usedPaths: [own] }).resolve('orders'), own)
})

t.test(
  'a context has at most eight repair directories, and a completed repair frees up capacity',
  async t => {
    const store = new MemoryKeyValueStore()
    await store.open()
    const repairDirectories = new RepairDirectories(store)
    const add = (contextId: number, n: number) =>
      repairDirectories.add(contextId, { path: `/${n}`, directories: [] }, [[n, n + 1]])
    for (let n = 0; n < 8; n++) await add(1, n)
    await t.rejects(add(1, 8), /limit of 8 repair directories.*--forget-directories/)
    await add(2, 0)
    await repairDirectories.forget(1, [0, 7])
    await add(1, 8)
    const restarted = new RepairDirectories(store)
    await restarted.load()
    t.same(restarted.findRecoverable(1, [[0, 100]]), { folders: ['/7', '/8'], ranges: [[7, 9]] })
    t.same(restarted.findRecoverable(2, [[0, 100]]), { folders: ['/0'], ranges: [[0, 1]] })
  }
)
