import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ContextDirectories } from '../../src/eventstore/replica/directory/context-directories.js'
import { NodeFileSystem } from '../../src/storage/index.js'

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
