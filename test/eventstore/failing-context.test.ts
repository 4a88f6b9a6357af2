import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { StorageFullError } from '../../src/storage/index.js'
import { CrashingKeyValueStore, FaultyFileSystem, SeededRandom } from '../../src/storage/testing.js'
import { event, StoreFixture } from './store-fixture.js'

const FILE_BYTES = 128 * 1024

t.test(
  'a context with a full disk blocks neither the checkpoints of other contexts nor the journal',
  async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const store = new CrashingKeyValueStore()
    const fatal: unknown[] = []
    const open = () =>
      StoreFixture.open({
        fs: fs.attach(),
        store: store.attach(),
        directory: '/data',
        journalFileBytes: FILE_BYTES,
        onFatal: error => void fatal.push(error)
      })
    const node = await open()
    await node.contexts.createContext({ context: 'full' })
    fs.injectFault((operation, path) =>
      operation === 'write' && path.includes('/full/') ? new StorageFullError('ENOSPC') : undefined
    )
    const retained = event('kept', 0)
    await node.eventStore.get('full').feature(aggregateFeature).append([retained])
    for (let n = 0; n < 100; n++) {
      await node.store.feature(aggregateFeature).append([event(`order-${n}`, 0, 1000, 'x'.repeat(20_000))])
      await node.eventStore.checkpointer.run()
    }
    t.equal(node.eventStore.durableRange(node.store.options.group).nextToken, 100)
    const { fileBytes = Number.NaN } = node.journal.stats
    t.ok(fileBytes <= 8 * FILE_BYTES, `the journal has ${fileBytes} bytes`)
    t.strictSame(fatal, [])

    fs.crash()
    store.crash(new SeededRandom(1))
    fs.injectFault(undefined)
    const again = await open()
    const { events } = await again.eventStore.get('full').state.segments.cursor(0).next(10, 1000)
    t.same([events.map(each => Buffer.from(each)), again.store.lastToken()], [[retained], 99])
  }
)
