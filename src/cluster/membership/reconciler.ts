import type { GroupStatus, Member, MemberChange } from '../../consensus/index.js'
import { reasonOf, type Timer } from '../../kernel/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { scheduleContextScan } from '../metadata/context-scan.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import type { ContextRecord } from '../metadata/records.js'
import type { ContextFailure } from '../rpc/protocol.js'
import { hasCaughtUp, type LeaderView, type MembershipStep, nextStepKeepingMembers } from './next-step.js'

export interface MembershipReconcilerOptions extends ClusterDeps {
  /** Returns the actual members that must stay unchanged for now, because they may hold the last copy of old events. */
  readonly lastCopyHolders: (context: ContextRecord, actual: readonly Member[]) => readonly Member[]
  /** Returns a counter that increases while other members fetch the old events from the last-copy holders. */
  readonly oldEventsFetched: (context: ContextRecord) => number
  /** Reports to `_admin` that these `[context id, revision]` pairs have taken effect. */
  readonly report: (revisions: readonly (readonly [number, number])[]) => Promise<void>
}

/** A membership revision that has not taken effect yet. The leader tracks it for the duration of one term. */
interface PendingChange {
  readonly context: string
  readonly revision: number
  readonly term: number
  /** Monotonic time at which this leader first observed the revision. */
  readonly sinceMs: number
  /** For a revision that has been recorded as settled: whether a read barrier has shown that it is the latest. */
  barrier?: 'pending' | 'passed' | undefined
  waitsFor?: string | undefined
  proposalFailure?: string | undefined
  progress?: ChangeProgress | undefined
  stall?: MembershipStallReason | undefined
}

const PREVIOUS_CHANGE: MembershipStep = { kind: 'wait', for: 'the previous membership change' }
const STALE_METADATA: MembershipStep = {
  kind: 'wait',
  for: 'the leader to receive the latest cluster configuration'
}
const POLL_MS = 250
/** The maximum number of concurrent membership changes, so that a node joining many groups does not stall all those groups at once. */
const CHANGES_MAX = 256

/** The leader's view of a pending membership change. */
export interface StallCheckInput extends Omit<LeaderView, 'sinceMs'> {
  /** Describes what the change is waiting for. */
  readonly waitsFor: string
  /** What an operator must do, if the wait cannot end otherwise. */
  readonly remedy?: string | undefined
  readonly remedyAction?: ContextFailure['remedyAction']
  /** The members that cannot be removed yet, because they may hold the last copy of old events. */
  readonly lastCopyHolders: readonly Member[]
  /** A counter that increases while other members fetch the old events from the `needed` members. */
  readonly oldEventsFetched: number
  /** Why the last proposal failed, if it did. */
  readonly proposalFailure: string | undefined
}

/** The most recent progress of a membership change. */
export interface ChangeProgress {
  /** A fingerprint that changes whenever the membership change advances. */
  readonly fingerprint: string
  /** Monotonic time at which the fingerprint last changed. */
  readonly atMs: number
}

/** Why a membership change is stuck, and what to do about it. */
type MembershipStallReason = Required<Pick<ContextFailure, 'reason' | 'remedy'>> &
  Pick<ContextFailure, 'remedyAction'>

const TRANSFER_FAILURES_TO_REPORT = 3
/** Proposals are retried several times a second and also fail during elections, so only sustained failure is reported. */
const FAILING_PROPOSALS_MS = 10_000
const NO_PROGRESS_MS = 60_000
/** Longer than `NO_PROGRESS_MS`, because fetching old events shows progress only once per segment. */
const NO_OLD_EVENTS_MS = 5 * 60_000
const OR_REVERT = 'or revert the change'

/**
 * Reconciles the actual members of every group that this node leads with the desired members. It is level-triggered and persists no tasks:
 * after a crash, the next leader compares the actual and desired members again and continues from there.
 */
export class MembershipReconciler {
  readonly #changing = new Set<number>()
  /** The pending changes, by context id. */
  #pending = new Map<number, PendingChange>()
  readonly #timer: Timer
  #isReporting = false

  constructor(private readonly options: MembershipReconcilerOptions) {
    this.#timer = scheduleContextScan(
      options.clock,
      POLL_MS,
      () => options.metadata().contexts.length,
      () => this.poll()
    )
  }

  /** Describes what a context's membership change is waiting for. Undefined if no change is waiting or this node is not the leader. */
  waitsFor(contextId: number): string | undefined {
    return this.#pending.get(contextId)?.waitsFor
  }

  /** The membership changes that keep failing or are stalled, in the groups that this node leads. */
  get failures(): ContextFailure[] {
    return [...this.#pending.values()].flatMap(({ context, stall }) =>
      stall === undefined ? [] : [{ context, work: 'members', ...stall }]
    )
  }

  stop(): void {
    this.#timer.cancel()
  }

  /** Takes one step in every group that this node leads and whose members are not the desired ones. */
  poll(): void {
    const metadata = this.options.metadata()
    const settled: [number, number][] = []
    const pending = new Map<number, PendingChange>()
    for (const context of [metadata.admin, ...metadata.contexts]) {
      const { revision } = metadata.groupOf(context)
      const isSettled = context.settled >= revision
      if (isSettled && !this.#hasDrifted(context)) continue
      const status = this.options.consensus.status(context.group)
      if (status?.role !== 'leader') continue
      const change = this.#changeOf(context, revision, status.term)
      pending.set(context.contextId, change)
      if (isSettled && !this.#isLatest(change)) continue
      if (this.#advance(context, status, change) && !isSettled) settled.push([context.contextId, revision])
    }
    this.#pending = pending
    if (settled.length > 0) void this.#report(settled)
  }

  /**
   * Returns whether this node leads a group that has a member or a role that is not desired. A leader with stale metadata can cause that
   * even after the latest revision has settled, by carrying out an earlier one.
   */
  #hasDrifted(context: ContextRecord): boolean {
    const { consensus, metadata, node } = this.options
    if (consensus.leaderOf(context.group) !== node) return false
    const desired = metadata().membersOf(context)
    const { members = [] } = consensus.membershipOf(context.group) ?? {}
    return members.some(({ id, role }) => !desired.some(member => member.id === id && member.role === role))
  }

  /** Returns whether the metadata is known to be current. If it were stale, correcting a drift would undo a newer change. */
  #isLatest(change: PendingChange): boolean {
    if (change.barrier === undefined) {
      change.barrier = 'pending'
      this.options.consensus.readBarrier(ADMIN_GROUP).then(
        () => (change.barrier = 'passed'),
        () => (change.barrier = undefined)
      )
    }
    return change.barrier === 'passed'
  }

  #changeOf({ contextId, name }: ContextRecord, revision: number, term: number): PendingChange {
    const existing = this.#pending.get(contextId)
    if (existing?.revision === revision && existing.term === term) return existing
    return { context: name, revision, term, sinceMs: this.options.clock.monotonicMs() }
  }

  /** Takes the next step. Returns true if the actual members match the desired ones. */
  #advance(context: ContextRecord, status: GroupStatus, change: PendingChange): boolean {
    const { step, lastCopyHolders = [] } = this.#nextStep(context, status, change)
    if (step !== PREVIOUS_CHANGE) {
      change.waitsFor = step.kind === 'wait' ? step.for : undefined
      if (step.kind !== 'change') change.proposalFailure = undefined
    }
    if (step.kind === 'change' && this.#changing.size < CHANGES_MAX)
      void this.#propose(context, step.changes, change)
    const otherwise =
      step.kind === 'settled' ? '_admin to record the change' : 'membership changes in other contexts'
    this.#watch(change, {
      ...status,
      lastCopyHolders,
      waitsFor: step.kind === 'wait' ? step.for : otherwise,
      remedy: step.kind === 'wait' ? step.remedy : undefined,
      remedyAction:
        step.kind === 'wait' && step.needsPrimaryBesides !== undefined
          ? { kind: 'addPrimary', context: context.name, otherThan: step.needsPrimaryBesides }
          : undefined,
      oldEventsFetched: this.options.oldEventsFetched(context),
      proposalFailure: change.proposalFailure
    })
    return step.kind === 'settled'
  }

  #nextStep(
    context: ContextRecord,
    status: GroupStatus,
    { sinceMs }: PendingChange
  ): { step: MembershipStep; lastCopyHolders?: readonly Member[] } {
    const metadata = this.options.metadata()
    if (this.#changing.has(context.group)) return { step: PREVIOUS_CHANGE }
    // If the metadata does not know a member's id, the metadata is stale. Acting on it would remove recently added members, and a removed
    // id can never rejoin.
    if (status.membership.members.some(({ id }) => !metadata.hasAssignedId(id)))
      return { step: STALE_METADATA }
    const lastCopyHolders = this.options.lastCopyHolders(context, status.membership.members)
    const step = nextStepKeepingMembers(lastCopyHolders, metadata.membersOf(context), { sinceMs, ...status })
    // An entry from an earlier revision may still be on its way to changing the members.
    return {
      step: step.kind === 'settled' && status.isChangePending ? PREVIOUS_CHANGE : step,
      lastCopyHolders
    }
  }

  #watch(change: PendingChange, facts: StallCheckInput): void {
    const nowMs = this.options.clock.monotonicMs()
    change.progress = trackProgress(change.progress, facts, nowMs)
    const stall = detectStall(facts, nowMs - change.progress.atMs)
    if (stall !== undefined && change.stall === undefined)
      this.options.log.warn({ context: change.context, reason: stall.reason }, 'membership change is stuck')
    change.stall = stall
  }

  async #propose(
    { name, group }: ContextRecord,
    changes: readonly MemberChange[],
    change: PendingChange
  ): Promise<void> {
    const { consensus, log } = this.options
    this.#changing.add(group)
    try {
      await consensus.proposeMembership(group, changes)
      change.proposalFailure = undefined
      log.info({ context: name, changes: changes.map(describe) }, 'membership changed')
    } catch (error) {
      // The proposal also fails if leadership changes before it commits. The new leader then continues the change.
      change.proposalFailure = reasonOf(error)
      log.debug({ context: name, reason: change.proposalFailure }, 'failed to change membership; retrying')
    } finally {
      this.#changing.delete(group)
    }
  }

  async #report(settled: readonly (readonly [number, number])[]): Promise<void> {
    if (this.#isReporting) return
    this.#isReporting = true
    try {
      await this.options.report(settled)
    } catch (error) {
      this.options.log.debug(
        { reason: reasonOf(error) },
        'failed to report completed membership changes to _admin'
      )
    } finally {
      this.#isReporting = false
    }
  }
}

function describe(change: MemberChange): string {
  if (change.kind === 'add') return `${change.member.node} added as ${change.member.role}`
  if (change.kind === 'remove') return `member ${change.id} removed`
  return change.kind === 'role' ? `member ${change.id} is now ${change.role}` : `member ${change.id} renamed`
}

/** Returns a new progress record, stamped with `nowMs`, if the membership change has advanced. Otherwise returns `before`. */
export function trackProgress(
  before: ChangeProgress | undefined,
  facts: StallCheckInput,
  nowMs: number
): ChangeProgress {
  const { membership, peers, oldEventsFetched } = facts
  // Ignore members that are caught up: their match index advances with every append, regardless of the change.
  const behind = peers.filter(peer => !hasCaughtUp(peer, facts) && peer.isActive).map(({ match }) => match)
  const fingerprint = JSON.stringify([membership.members, membership.conf.outgoing, behind, oldEventsFetched])
  // A pending state transfer counts as progress. A stalled transfer times out and is reported separately, and a transfer that has not
  // started is merely queued behind those of other contexts.
  const isCatchingUp = peers.some(({ isActive, state }) => isActive && state !== 'replicate')
  return before?.fingerprint === fingerprint && !isCatchingUp ? before : { fingerprint, atMs: nowMs }
}

/** Returns why the change is stuck and what to do, or undefined if it is not stuck. `idleMs` is the time since it last made progress. */
export function detectStall(facts: StallCheckInput, idleMs: number): MembershipStallReason | undefined {
  const { peers, lastCopyHolders, proposalFailure, waitsFor, remedy, remedyAction } = facts
  if (remedy !== undefined)
    return {
      reason: `the membership change is waiting for ${waitsFor}`,
      remedy,
      ...(remedyAction && { remedyAction })
    }
  for (const { node, state, transferFailures } of peers) {
    if (state === 'replicate' || (transferFailures?.count ?? 0) < TRANSFER_FAILURES_TO_REPORT) continue
    return {
      reason: `the state transfer to ${node} keeps failing: ${transferFailures!.message}`,
      remedy: `Fix the cause on ${node} or on the leader, ${OR_REVERT}`
    }
  }
  if (proposalFailure !== undefined && idleMs >= FAILING_PROPOSALS_MS) {
    return {
      reason: `the membership change keeps failing: ${proposalFailure}`,
      remedy: `Check that the context's members are running and can reach each other, ${OR_REVERT}`
    }
  }
  if (idleMs < (lastCopyHolders.length > 0 ? NO_OLD_EVENTS_MS : NO_PROGRESS_MS)) return undefined
  return {
    reason: `the membership change is making no progress while waiting for ${waitsFor}`,
    remedy:
      lastCopyHolders.length > 0
        ? `Check that ${lastCopyHolders.map(({ node }) => node).join(' and ')} and the remaining members are running and have free disk space, ${OR_REVERT}`
        : `Resolve what the change is waiting for, ${OR_REVERT}`
  }
}
