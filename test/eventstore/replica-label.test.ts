import t from 'tap'
import { readLabel, removeLabel, writeLabel } from '../../src/eventstore/replica/directory/replica-label.js'
import { LabelCheckQueue } from '../../src/eventstore/replica/removal/label-check-queue.js'
import { MemoryKeyValueStore, StorageFullError } from '../../src/storage/index.js'
import { CrashedError, FaultyFileSystem } from '../../src/storage/testing.js'
import { StoreFixture } from './store-fixture.js'

const label = { cluster: 'one', contextId: 1, name: 'orders', directory: 'orders', member: 1 }

t.test('a replica keeps its old label if the new one cannot be written', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const location = { fs, directory: '/events/orders' }
  await writeLabel(location, label)
  const failToWrite = async (member: number) => {
    fs.injectFault(operation => (operation === 'write' ? new StorageFullError('ENOSPC') : undefined))
    await t.rejects(writeLabel(location, { ...label, member }), StorageFullError)
    fs.injectFault(undefined)
  }
  await failToWrite(2)
  t.same(await readLabel(location), label)
  await writeLabel(location, { ...label, member: 2 })
  t.same(await readLabel(location), { ...label, member: 2 })
  await failToWrite(3)
  await removeLabel(location)
  t.notOk(await fs.exists(location.directory), 'no temporary file is left behind')
})

t.test("a new replica's label survives a power loss, even if a killed process wrote it", async t => {
  const definition = { ...label, group: 1, dcb: false }
  for (const killedAt of ['sync', 'syncDirectory'])
    for (let seed = 1; seed <= 20; seed++) {
      const fs = new FaultyFileSystem({ seed })
      const start = () =>
        StoreFixture.unopened({ fs: fs.attach(), store: new MemoryKeyValueStore(), directory: '/data' })
      fs.injectFault(operation => (operation === killedAt ? new CrashedError('killed') : undefined))
      await t.rejects(start().eventStore.files.labelIfEmpty(definition), CrashedError)
      fs.endProcess()
      await start().eventStore.files.labelIfEmpty(definition)
      fs.crash()
      const found = await readLabel({ fs, directory: '/data/events/orders' })
      t.equal(found?.name, 'orders', `killed at ${killedAt}, seed ${seed}`)
    }
})

t.test("runs tasks one at a time, except that a closing replica's task starts immediately", async t => {
  const queue = new LabelCheckQueue()
  const begun: number[] = []
  const ends = new Map<number, () => void>()
  for (const group of [1, 2, 3, 4])
    queue.add(group, () => {
      begun.push(group)
      return new Promise(resolve => ends.set(group, resolve))
    })
  const finished: number[] = []
  const finishing = [1, 3].map(group => queue.finish(group).then(() => finished.push(group)))
  await new Promise(resolve => setImmediate(resolve))
  t.strictSame({ begun, finished }, { begun: [1, 3], finished: [] })
  for (const group of [1, 3]) ends.get(group)!()
  await Promise.all(finishing)
  const stopping = queue.stop()
  ends.get(2)!()
  await stopping
  t.strictSame(begun, [1, 3, 2])
})
