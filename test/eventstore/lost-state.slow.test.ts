import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { type FileSystem, MemoryKeyValueStore, NodeFileSystem } from '../../src/storage/index.js'
import { event, StoreFixture, type StoreFixtureOptions } from './store-fixture.js'

const FILE_BYTES = 16 * 1024

/** Creates a node that has run three times. Its journal has already deleted the entries from the first run. */
async function lived(t: Test): Promise<StoreFixtureOptions> {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-lost-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const fs: FileSystem = new NodeFileSystem()
  const options = {
    fs,
    store: new MemoryKeyValueStore(),
    directory,
    journalFileBytes: FILE_BYTES,
    event: { segmentBytesMax: 8 * 1024 }
  }
  for (let life = 0; life < 3; life++) {
    const node = await StoreFixture.open(options)
    for (let i = 0; i < 5; i++)
      await node.store.feature(aggregateFeature).append([event(`a${life}/${i}`, 0, 1000, 'x'.repeat(3000))])
    await node.eventStore.checkpointer.run()
    await node.eventStore.close()
  }
  return options
}

const eventFiles = (directory: string) => readdirSync(join(directory, 'events/default'))

t.test('a state store that has lost every checkpoint is not mistaken for a new node', async t => {
  const options = await lived(t)
  const before = eventFiles(options.directory)
  const node = StoreFixture.unopened({ ...options, store: new MemoryKeyValueStore() })
  await t.rejects(node.cluster.open(), {
    code: 'AXONIQ-9000',
    message: /group 0 is corrupt: entries 1 to \d+ are missing, and the state store does not contain them/
  } as never)
  await node.eventStore.close()
  t.same(eventFiles(options.directory), before)
})

t.test(
  'refuses to serve the affected contexts if the state store has lost its newest checkpoint',
  async t => {
    const options = await lived(t)
    const store = await stateOfFirstLife(t)
    const node = await StoreFixture.open({ ...options, store })
    t.match(
      node.eventStore.corruptContexts.get('default'),
      /group 1 is corrupt: entries \d+ to \d+ are missing/
    )
    t.throws(() => node.store, { code: 'AXONIQ-9000' } as never)
    await node.eventStore.close()
  }
)

t.test(
  'leaves event files untouched and refuses to serve their context if the state store and journal are lost',
  async t => {
    const options = await lived(t)
    const before = eventFiles(options.directory)
    rmSync(join(options.directory, 'log'), { recursive: true })
    const node = await StoreFixture.open({ ...options, store: new MemoryKeyValueStore() })
    t.match(node.eventStore.corruptContexts.get('default'), /holds events that are unknown to both/)
    t.same(eventFiles(options.directory), before)
    await node.contexts.createContext({ context: 'other' })
    await node.eventStore
      .get('other')
      .feature(aggregateFeature)
      .append([event('a', 0)])
    await node.eventStore.close()

    renameSync(join(options.directory, 'events/default'), join(options.directory, 'aside'))
    rmSync(join(options.directory, 'log'), { recursive: true })
    rmSync(join(options.directory, 'events/other'), { recursive: true })
    const fresh = await StoreFixture.open({ ...options, store: new MemoryKeyValueStore() })
    t.equal(
      fresh.store.lastToken(),
      -1,
      'the node starts without events once the files are moved away, as the message advises'
    )
    await fresh.eventStore.close()
  }
)

t.test('reading corrupt data fails with AXONIQ-9000, and the store then reports the corruption', async t => {
  const options = await lived(t)
  const file = eventFiles(options.directory)
    .map(name => join(options.directory, 'events/default', name))
    .find(path => readFileSync(path).includes('a1/2'))!
  const bytes = readFileSync(file)
  bytes.fill(0, bytes.indexOf('a1/2'), bytes.indexOf('a1/2') + 100)
  writeFileSync(file, bytes)
  const node = await StoreFixture.open(options)
  t.equal(node.store.corruption, undefined)
  await t.rejects(node.readAggregate('a1/2'), { code: 'AXONIQ-9000', message: /is corrupt/ } as never)
  t.match(node.store.corruption, /is corrupt/)
  t.equal((await node.readAggregate('a2/0')).length, 1, 'intact events are still readable')
  await node.eventStore.close()
})

/** Returns the state store of an identical node after its first run. */
async function stateOfFirstLife(t: Test): Promise<MemoryKeyValueStore> {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-lost-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const store = new MemoryKeyValueStore()
  const node = await StoreFixture.open({
    fs: new NodeFileSystem(),
    store,
    directory,
    journalFileBytes: FILE_BYTES
  })
  await node.eventStore.close()
  return store
}
