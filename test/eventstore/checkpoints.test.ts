import t from 'tap'
import { Checkpointer } from '../../src/eventstore/core/checkpointer.js'
import type { Sequencer } from '../../src/eventstore/index.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { CheckpointChain, MemoryKeyValueStore, StorageFullError } from '../../src/storage/index.js'
import { eventually } from '../plugins/grpc/fixture.js'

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

t.test(
  'while the disk is full, checkpoints are retried at the usual interval and only one warning is logged',
  async t => {
    const clock = new ManualClock()
    const logged: string[] = []
    const say = (...said: unknown[]) => void logged.push(String(said.at(-1)))
    const store = new MemoryKeyValueStore()
    await store.open()
    const checkpointer = new Checkpointer({
      store,
      chain: new CheckpointChain(Buffer.from([1])),
      // Enough log bytes that a checkpoint is due at every poll.
      sequencer: { replayBytes: 100, checkpointed() {} } as unknown as Sequencer,
      clock,
      log: { ...silentLogger, info: say, warn: say },
      intervalMs: 5000,
      replayBytesMax: 10,
      onFatal: error => {
        throw error
      }
    })
    await checkpointer.restore()
    let isFull = true
    checkpointer.add({
      group: 1,
      cut: () => ({
        position: { index: 1, term: 1 },
        payload: {},
        async sync() {
          if (isFull) throw new StorageFullError('no space left')
        },
        changes: () => [],
        done() {}
      })
    })
    checkpointer.startTimer()
    const { stats } = checkpointer
    const pass = async (ms: number) => {
      for (let i = 0; i < ms; i += 250) {
        clock.advance(250)
        for (let tick = 0; tick < 5; tick++) await new Promise(resolve => setImmediate(resolve))
      }
    }
    await pass(20_000)
    t.equal(stats.failures, 4, 'the first attempt, then one every five seconds')
    isFull = false
    await pass(5000)
    await eventually(() => stats.checkpoints > 0, 'a checkpoint is written after space was freed')
    await checkpointer.stop()
    t.same(logged, [
      'checkpoints are postponed because the disk is full; the journal keeps growing',
      'checkpoints have resumed'
    ])
  }
)

t.test(
  'a long log that checkpoints cannot truncate does not trigger early checkpoints repeatedly',
  async t => {
    const clock = new ManualClock()
    const store = new MemoryKeyValueStore()
    await store.open()
    const sequencer = { replayBytes: 100, checkpointed() {} }
    const checkpointer = new Checkpointer({
      store,
      chain: new CheckpointChain(Buffer.from([1])),
      sequencer: sequencer as unknown as Sequencer,
      clock,
      log: silentLogger,
      intervalMs: 5000,
      replayBytesMax: 10,
      onFatal: error => t.error(error)
    })
    await checkpointer.restore()
    const cut = {
      position: { index: 1, term: 1 },
      payload: {},
      async sync() {},
      changes: () => [],
      done() {}
    }
    checkpointer.add({ group: 1, cut: () => cut })
    checkpointer.startTimer()
    const checkpointsAfterOneSecond = async () => {
      for (let i = 0; i < 4; i++) {
        clock.advance(250)
        await checkpointer.runExclusive(() => new Promise(resolve => setImmediate(resolve)))
      }
      return checkpointer.stats.checkpoints
    }
    t.equal(await checkpointsAfterOneSecond(), 1)
    sequencer.replayBytes += 10
    t.equal(await checkpointsAfterOneSecond(), 2, 'new entries still trigger one')
    await checkpointer.stop()
  }
)
