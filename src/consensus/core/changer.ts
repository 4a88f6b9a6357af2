import { type ConfChange, type ConfChangeStep, ConfChangeType, isAutoLeave } from './conf-change.js'
import { GroupConfig } from './group-config.js'
import { invariant } from './invariant.js'
import { Progress } from './progress.js'
import { ProgressTracker } from './tracker.js'
import type { Index, MemberId } from './types.js'

/** Thrown when a change is invalid for the current configuration. The configuration is left unchanged. */
export class ConfChangeError extends Error {
  override readonly name = 'ConfChangeError'
}

/**
 * Computes the next configuration without modifying the current one (Raft §6, dissertation §4.3; `confchange.Changer` in etcd). Members
 * that stay in the group keep their `Progress`. All methods throw `ConfChangeError` for an invalid change.
 */
export class ConfChanger {
  readonly #config: GroupConfig
  readonly #progress: Map<MemberId, Progress>

  constructor(
    private readonly tracker: ProgressTracker,
    private readonly lastIndex: Index
  ) {
    checkConfig(tracker.config, tracker.progress)
    this.#config = GroupConfig.from(tracker.config)
    this.#progress = new Map([...tracker.progress].map(([id, progress]) => [id, progress.clone()]))
  }

  /** Applies a change without joint consensus. At most one voter may change, so the old and new majorities always overlap. */
  simple(changes: readonly ConfChangeStep[]): ProgressTracker {
    if (this.#config.isJoint) throw new ConfChangeError("can't apply simple config change in joint config")
    this.#apply(changes)
    const { voters } = this.tracker.config
    if (countChangedMembers(voters, this.#config.voters) > 1) {
      throw new ConfChangeError('more than one voter changed without entering joint config')
    }
    return this.#finish()
  }

  /** Enters a joint configuration, in which decisions need separate majorities of the old and the new voters. */
  enterJoint(change: Pick<ConfChange, 'transition' | 'changes'>): ProgressTracker {
    if (this.#config.isJoint) throw new ConfChangeError('config is already joint')
    if (this.#config.voters.size === 0) throw new ConfChangeError("can't make a zero-voter config joint")
    this.#config.outgoing = new Set(this.#config.voters)
    this.#apply(change.changes)
    this.#config.autoLeave = isAutoLeave({ ...change, context: Buffer.alloc(0) })
    return this.#finish()
  }

  /** Leaves the joint configuration: outgoing voters are removed, or become learners if they were demoted. */
  leaveJoint(): ProgressTracker {
    const config = this.#config
    if (!config.isJoint) throw new ConfChangeError("can't leave a non-joint config")
    for (const id of config.learnersNext) {
      config.learners.add(id)
      this.#progress.get(id)!.isLearner = true
    }
    for (const id of config.outgoing) {
      if (!config.voters.has(id) && !config.learners.has(id)) this.#progress.delete(id)
    }
    config.learnersNext.clear()
    config.outgoing.clear()
    config.autoLeave = false
    return this.#finish()
  }

  #apply(changes: readonly ConfChangeStep[]): void {
    for (const { type, memberId } of changes) {
      if (memberId === 0) continue
      if (type === ConfChangeType.addVoter) this.#makeVoter(memberId)
      else if (type === ConfChangeType.addLearner) this.#makeLearner(memberId)
      else if (type === ConfChangeType.removeNode) this.#remove(memberId)
      else if (type !== ConfChangeType.update) throw new ConfChangeError(`unexpected conf type ${type}`)
    }
    if (this.#config.voters.size === 0) throw new ConfChangeError('removed all voters')
  }

  #makeVoter(id: MemberId): void {
    const progress = this.#progress.get(id)
    if (progress === undefined) {
      this.#config.voters.add(id)
      this.#addProgress(id, false)
      return
    }
    progress.isLearner = false
    this.#config.learners.delete(id)
    this.#config.learnersNext.delete(id)
    this.#config.voters.add(id)
  }

  #makeLearner(id: MemberId): void {
    const progress = this.#progress.get(id)
    if (progress === undefined) {
      this.#config.learners.add(id)
      this.#addProgress(id, true)
      return
    }
    if (progress.isLearner) return
    this.#remove(id)
    this.#progress.set(id, progress)
    // An outgoing voter keeps its vote, and only becomes a learner when the group leaves the joint configuration.
    if (this.#config.outgoing.has(id)) {
      this.#config.learnersNext.add(id)
      return
    }
    progress.isLearner = true
    this.#config.learners.add(id)
  }

  #remove(id: MemberId): void {
    if (!this.#progress.has(id)) return
    this.#config.voters.delete(id)
    this.#config.learners.delete(id)
    this.#config.learnersNext.delete(id)
    if (!this.#config.outgoing.has(id)) this.#progress.delete(id)
  }

  #addProgress(id: MemberId, isLearner: boolean): void {
    const progress = new Progress(Math.max(this.lastIndex, 1), isLearner, this.tracker.limits)
    // Treat a new member as recently active. Otherwise the next quorum check could depose the leader before the member has responded.
    progress.recentActive = true
    this.#progress.set(id, progress)
  }

  #finish(): ProgressTracker {
    checkConfig(this.#config, this.#progress)
    return new ProgressTracker(this.#config, this.#progress, this.tracker.limits)
  }
}

function countChangedMembers(before: ReadonlySet<MemberId>, after: ReadonlySet<MemberId>): number {
  let count = 0
  for (const id of before) if (!after.has(id)) count++
  for (const id of after) if (!before.has(id)) count++
  return count
}

/** Asserts that every member has a `Progress` and one role, and that only a joint configuration has `learnersNext` or `autoLeave`. */
function checkConfig(config: GroupConfig, progress: ReadonlyMap<MemberId, Progress>): void {
  const { voters, outgoing, learners, learnersNext, autoLeave } = config
  for (const id of [...voters, ...outgoing, ...learners, ...learnersNext]) {
    invariant(progress.has(id), () => `no progress for ${id}`)
  }
  for (const id of learnersNext) {
    invariant(outgoing.has(id), () => `${id} is in LearnersNext, but not outgoing`)
    invariant(
      !progress.get(id)!.isLearner,
      () => `${id} is in LearnersNext, but is already marked as learner`
    )
  }
  for (const id of learners) {
    invariant(!outgoing.has(id) && !voters.has(id), () => `${id} is a learner and a voter`)
    invariant(progress.get(id)!.isLearner, () => `${id} is in Learners, but is not marked as learner`)
  }
  if (config.isJoint) return
  invariant(learnersNext.size === 0, 'LearnersNext must be empty when not joint')
  invariant(!autoLeave, 'AutoLeave must be false when not joint')
}
