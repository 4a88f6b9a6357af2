import type { RecoveredLog, Sequencer } from '../ports.js'

/**
 * A sequencer for a copy that is given up. Its start applies all entries of the log, committed or not, so that their events reach the event
 * files. It talks to no other node, and reports a position before all others, so that no checkpoint is taken. `upTo`: the last index to
 * apply instead.
 */
export function replayOnly(found: RecoveredLog, upTo?: number): Sequencer {
  return {
    recoveredLog: found,
    async start(group, machine, applied) {
      machine.useFeatureVersion?.(machine.featureVersionMax ?? 1)
      for await (const entry of found.entries(group, applied.index + 1, upTo ?? found.lastIndex(group))) {
        await machine.prepare(entry.data)
        machine.apply(entry)
        await machine.endRound()
      }
    },
    applied: () => ({ index: -1, term: 0 }),
    propose: () => Promise.reject(new Error('this copy was given up')),
    replayBytes: 0,
    open: async () => [],
    remove: () => {},
    checkpointed: () => {},
    close: async () => {}
  }
}
