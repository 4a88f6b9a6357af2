import { GroupConfig } from './group-config.js'
import { invariant } from './invariant.js'
import type { RaftOptions } from './options.js'
import { Progress, type ProgressLimits } from './progress.js'
import type { Raft } from './raft.js'
import { ProgressTracker } from './tracker.js'
import type { ConfState, Index, MemberId } from './types.js'

/** Creates a progress tracker for a stored configuration, with every member in the probe state. */
export function restoreConfig(conf: ConfState, lastIndex: Index, limits: ProgressLimits): ProgressTracker {
  const config = GroupConfig.from(conf)
  const progress = new Map<MemberId, Progress>()
  const add = (id: MemberId, isLearner: boolean) => {
    const fresh = new Progress(Math.max(lastIndex, 1), isLearner, limits)
    fresh.recentActive = true
    progress.set(id, fresh)
  }
  for (const id of [...config.voters, ...config.outgoing, ...config.learnersNext]) add(id, false)
  for (const id of config.learners) add(id, true)
  return new ProgressTracker(config, progress, limits)
}

/**
 * Restores the hard state and the applied index. The stored commit index may lag behind the applied index, because it is only written along
 * with new entries. It is then raised, since applied entries are always committed.
 */
export function restoreState(raft: Raft, { hardState: hard, applied }: RaftOptions): void {
  const { log, hex } = raft
  invariant(applied >= log.applied, () => {
    return `${hex} applied index ${applied} is below the first index ${log.firstIndex}: the log is missing entries that the state machine needs`
  })
  const commit = Math.max(hard.commit, applied)
  invariant(commit <= log.lastIndex, () => {
    return `${hex} state.commit ${commit} is out of range [${log.committed}, ${log.lastIndex}]`
  })
  log.committed = commit
  raft.term = hard.term
  raft.vote = hard.vote
  log.appliedTo(applied, 0)
}
