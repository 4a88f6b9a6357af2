import { deletionFeature, retentionFeature } from '../../eventstore/index.js'
import { reasonOf } from '../../kernel/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { DELETED_EVENTS_PROPERTY, type RetentionPolicy } from '../metadata/context-properties.js'
import type { ClusterClock } from './cluster-clock.js'
import { type DeletionStep, planDeletion, stabilityWindowMs } from './deletion-plan.js'
import type { ReplicaView } from './replica-view.js'

/** Limits the steps per round, so that one context cannot starve the others. */
const STEPS_MAX = 64

/** Signals that a context is configured to delete expired events but currently cannot. */
export class DeletionSuspendedError extends Error {
  constructor(
    readonly reason: string,
    options?: ErrorOptions
  ) {
    super(`Deletion by age is suspended: ${reason}`, options)
  }
}

export interface DeletionRoundInput {
  readonly replica: ReplicaView
  readonly policy: RetentionPolicy
  /** How long ago this node first observed the policy, measured on its monotonic clock. */
  readonly policyAgeMs: number
  /** Set while restarts of this node keep its hold period from ending. Explains that to the operator. */
  readonly interruption: string | undefined
  readonly clusterClock: ClusterClock
}

/**
 * One round of deletion by age for a context. The leader executes the steps from `planDeletion`. Followers only plan them, which lets a
 * follower report a suspension and have clock readings ready if it becomes leader. Even if deletion is disabled, the round writes
 * watermarks for sealed segments, in case a policy is set later.
 */
export class DeletionRound {
  readonly #retentionMs: number
  #hasMarked = false
  /** Whether expired events were left when this node, as the leader, last planned a step. */
  isBehind = false

  constructor(
    private readonly options: ClusterDeps,
    private readonly input: DeletionRoundInput
  ) {
    this.#retentionMs = input.policy.deletes ? input.policy.retentionMs : Number.POSITIVE_INFINITY
  }

  /** Runs the round. Rejects only with `DeletionSuspendedError`. */
  async run(): Promise<void> {
    const { policy, replica, interruption } = this.input
    try {
      await this.#takeSteps()
    } catch (cause) {
      if (policy.deletes) throw new DeletionSuspendedError(reasonOf(cause), { cause })
      this.options.log.debug(
        { context: replica.record.name, reason: reasonOf(cause) },
        'failed to write a watermark for the sealed segments'
      )
    }
    if (policy.configError !== undefined) throw new DeletionSuspendedError(policy.configError)
    // A follower's restarts do not hold up deletion, and an empty context has nothing to delete.
    const { firstToken, nextToken } = replica.state.segments
    if (interruption !== undefined && this.#isLeader && firstToken < nextToken)
      throw new DeletionSuspendedError(interruption)
  }

  get #calls() {
    return this.input.replica.store.feature(retentionFeature)
  }

  get #isLeader(): boolean {
    return this.options.consensus.status(this.input.replica.record.group)?.role === 'leader'
  }

  async #takeSteps(): Promise<void> {
    const { replica, policy } = this.input
    const { segments } = replica.state
    if (!this.#calls.isSupported) {
      if (!policy.deletes) return
      throw new Error(
        'a member of the context runs an earlier release or has not reported its version. Upgrade and start all members'
      )
    }
    if (policy.ignoresDeleted !== replica.retention.ignoresDeleted && this.#isLeader) {
      if (!(await replica.confirmCurrent())) return
      await this.#calls.ignoreDeleted(policy.ignoresDeleted)
    }
    if (!policy.deletes && !(segments.activeSegment > replica.retention.markedBefore && this.#isLeader))
      return
    for (let steps = 0; steps < STEPS_MAX; steps++) {
      const step = await this.#plan()
      if (step.kind === 'suspend') throw new Error(step.reason)
      if (step.kind === 'wait' || !this.#isLeader) return
      if (!(await (step.kind === 'delete' ? this.#delete(step.before) : this.#mark(step)))) return
    }
  }

  async #plan(): Promise<DeletionStep> {
    const { replica, clusterClock, policyAgeMs } = this.input
    const { segments } = replica.state
    const oldestMark = await replica.retention.oldestWatermark()
    const time = await clusterClock.recent()
    this.isBehind =
      this.#isLeader &&
      'earliestMs' in time &&
      time.earliestMs - (oldestMark?.atMs ?? time.earliestMs) >= this.#retentionMs
    return planDeletion({
      retentionMs: this.#retentionMs,
      policyAgeMs,
      time,
      hasMarked: this.#hasMarked,
      nextToken: segments.nextToken,
      activeSegment: segments.activeSegment,
      markedBefore: replica.retention.markedBefore,
      lastSeal: replica.retention.lastSeal,
      oldestMark
    })
  }

  /** Writes a watermark, after sealing the active segment if requested. Returns false if the round should stop. */
  async #mark(step: Extract<DeletionStep, { kind: 'seal' | 'mark' }>): Promise<boolean> {
    this.#hasMarked = true
    const token = step.kind === 'mark' ? step.token : await this.#calls.sealSegment()
    const time = await this.input.clusterClock.fresh()
    if ('disagreement' in time || time.steadyMs < stabilityWindowMs(this.#retentionMs)) return false
    await this.#calls.recordWatermark({ token, atMs: time.latestMs }, step.kind === 'seal')
    return true
  }

  /** Deletes a batch of the events before the token `before`. Returns false if the round should stop. */
  async #delete(before: number): Promise<boolean> {
    const { replica } = this.input
    const api = replica.store.feature(deletionFeature)
    const deletion = await api.prepareDeletion(before).catch((cause: unknown) => {
      throw new Error(
        `the expired events cannot be read, so their tags cannot be recorded: ${reasonOf(cause)}. If they are permanently lost, allow deletion without reading them: myelin update-context -c ${replica.record.name} -prop ${DELETED_EVENTS_PROPERTY}=ignore`,
        { cause }
      )
    })
    if (!(await replica.confirmCurrent()) || !(await api.delete(deletion))) return false
    if (deletion.to === before)
      this.options.log.info(
        { context: replica.record.name, firstToken: before },
        'permanently deleted expired events'
      )
    return true
  }
}
