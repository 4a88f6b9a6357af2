import t from 'tap'
import { Checkpointer } from '../../src/eventstore/core/checkpointer.js'
import type { Sequencer } from '../../src/eventstore/index.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { CheckpointChain, MemoryKeyValueStore } from '../../src/storage/index.js'

t.test('the final checkpoint includes entries that were applied during the previous one', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const checkpointer = new Checkpointer({
    store,
    chain: new CheckpointChain(Buffer.from([1])),
    sequencer: { replayBytes: 0, checkpointed() {} } as unknown as Sequencer,
    clock: new ManualClock(),
    log: silentLogger,
    intervalMs: 5000,
    replayBytesMax: 10,
    onFatal: error => t.error(error)
  })
  await checkpointer.restore()
  let appliedIndex = 1
  checkpointer.add({
    group: 1,
    cut: () => ({
      position: { index: appliedIndex, term: 1 },
      payload: {},
      async sync() {
        appliedIndex = 2
      },
      changes: () => [],
      done() {}
    })
  })
  const inProgress = checkpointer.run()
  // The same two steps as in `EventStore.close`.
  await checkpointer.stop()
  await checkpointer.run()
  t.equal(checkpointer.newest(1)?.position.index, 2)
  await inProgress
})
