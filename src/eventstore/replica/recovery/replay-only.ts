import type { RecoveredLog, Sequencer } from '../../core/ports.js'

/**
 * Creates a sequencer that writes a replica's log to its event files before the replica is removed. `start` applies every log entry,
 * committed or not, up to index `upTo` (by default, the end of the log). The sequencer never contacts other nodes. It reports an applied
 * index of -1, which prevents checkpoints.
 */
export function replayOnlySequencer(recoveredLog: RecoveredLog, upTo?: number): Sequencer {
  return {
    recoveredLog,
    async start(group, machine, applied) {
      machine.useFeatureVersion?.(machine.featureVersionMax ?? 1)
      const lastIndex = upTo ?? recoveredLog.lastIndex(group)
      for await (const entry of recoveredLog.entries(group, applied.index + 1, lastIndex)) {
        await machine.prepare(entry.data)
        machine.apply(entry)
        await machine.endBatch()
      }
    },
    applied: () => ({ index: -1, term: 0 }),
    propose: () => Promise.reject(new Error('this replica is being removed')),
    replayBytes: 0,
    open: async () => [],
    remove: () => {},
    checkpointed: () => {},
    close: async () => {}
  }
}
