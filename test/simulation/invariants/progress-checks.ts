import { type Progress, ProgressState } from '../../../src/consensus/core/progress.js'
import type { Raft } from '../../../src/consensus/core/raft.js'
import { UNLIMITED } from '../../../src/consensus/core/types.js'
import { demand } from '../world/violation.js'

/** Checks a leader's progress tracking and flow control limits. `entryBytesMax` is the size of the largest payload. */
export function checkProgress(raft: Raft, entryBytesMax: number): void {
  const last = raft.log.lastIndex
  const { tracker, options } = raft
  for (const id of tracker.ids) {
    const progress = tracker.progress.get(id)!
    const { match, next, inflights } = progress
    demand(
      match < next && match <= last,
      'progress tracking',
      () => `${describe(raft, id, progress)} with last index ${last}`
    )
    demand(
      next <= last + 1 || progress.state === ProgressState.snapshot,
      'progress tracking',
      () => `${describe(raft, id, progress)} with last index ${last}`
    )
    demand(
      inflights.count <= options.inflightMessagesMax,
      'progress tracking',
      () => `${describe(raft, id, progress)}: too many messages in flight`
    )
    const bytesMax = options.inflightBytesMax + Math.min(options.messageBytesMax, UNLIMITED / 2)
    demand(
      inflights.bytes <= Math.max(bytesMax, options.inflightBytesMax + entryBytesMax),
      'progress tracking',
      () => {
        return `${describe(raft, id, progress)}: ${inflights.bytes} bytes in flight`
      }
    )
    if (progress.state === ProgressState.snapshot) {
      demand(progress.isPaused && progress.pendingSnapshot > 0, 'progress tracking', () =>
        describe(raft, id, progress)
      )
    }
  }
  demand(raft.uncommittedBytes <= options.uncommittedBytesMax + entryBytesMax, 'progress tracking', () => {
    return `node ${raft.id} has ${raft.uncommittedBytes} uncommitted bytes`
  })
}

function describe(raft: Raft, id: number, progress: Progress): string {
  return `leader ${raft.id} of term ${raft.term} tracks member ${id} as ${progress}`
}
