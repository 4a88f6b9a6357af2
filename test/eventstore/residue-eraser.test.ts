import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import type { Checkpointer } from '../../src/eventstore/core/checkpointer.js'
import type { Sequencer } from '../../src/eventstore/core/ports.js'
import { ReplicaEraser } from '../../src/eventstore/replica/removal/replica-eraser.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { MemoryKeyValueStore } from '../../src/storage/index.js'
import { SCHEMA } from './transfer-fixture.js'

class BusyStore extends MemoryKeyValueStore {
  isBusy = true
  rewrites = 0

  async eraseValueTraces(): Promise<void> {
    this.rewrites++
  }

  async eraseKeyTraces(): Promise<boolean> {
    return !this.isBusy
  }
}

t.test(
  'an engine that cannot be reopened does not delay erasing later contexts from the journal',
  async t => {
    const clock = new ManualClock()
    const store = new BusyStore()
    await store.open()
    const counts = { journalErasures: 0, checkpoints: 0 }
    const beginErasure = async () => {
      counts.journalErasures++
      return async () => true
    }
    const eraser = new ReplicaEraser({
      schema: SCHEMA,
      store,
      sequencer: { beginErasure } as Sequencer,
      checkpointer: { releaseLog: async () => void counts.checkpoints++ } as Checkpointer,
      isCopying: () => false,
      clock,
      log: silentLogger
    })
    const passOneMinute = async () => {
      for (let step = 0; step < 120; step++) {
        clock.advance(500)
        await nextTurn()
      }
    }
    for (const [contextId, name] of ['orders', 'seats'].entries()) {
      await eraser.eraseAfter(contextId + 1, name, async () => {})
      await passOneMinute()
    }
    t.same(counts, { journalErasures: 2, checkpoints: 2 })
    t.equal(store.rewrites, 2, 'the store is rewritten once per pass, not at each attempt to reopen it')
    t.match(eraser.overdue, [{ context: 'orders', reason: /cannot be reopened/ }, { context: 'seats' }])
    store.isBusy = false
    await passOneMinute()
    t.equal(eraser.pendingCount, 0)
  }
)
