import type { Consensus, GroupStatus, Member, MemberChange } from '../../consensus/index.js'
import { type Clock, type Logger, reasonOf, type Timer } from '../../kernel/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { pollContexts } from '../metadata/poll-contexts.js'
import type { ContextRecord } from '../metadata/records.js'
import type { FailingChange } from '../rpc/protocol.js'
import { type ChangeFacts, type Progress, progressAfter, type Stall, stallOf } from './change-progress.js'
import { nextStepKeeping, type Step } from './next-step.js'

export interface MembershipReconcilerOptions {
  readonly metadata: () => ClusterMetadata
  readonly consensus: Pick<Consensus, 'status' | 'proposeMembership'>
  /** Those of the actual members that must stay as they are for now, because they may have the last copy of old events. */
  readonly needed: (context: ContextRecord, actual: readonly Member[]) => readonly Member[]
  /** A number that grows while other members fetch those events. */
  readonly oldEventsHeld: (context: ContextRecord) => number
  /** Tells `_admin` that these revisions are in force, by context id. */
  readonly report: (revisions: readonly (readonly [number, number])[]) => Promise<void>
  readonly clock: Clock
  readonly log: Logger
}

/** A revision that is not in force yet, as this node has seen it while it leads the group in one term. */
interface PendingChange {
  readonly context: string
  readonly revision: number
  readonly term: number
  /** Monotonic. */
  readonly sinceMs: number
  waitsFor?: string | undefined
  proposalFailure?: string | undefined
  progress?: Progress | undefined
  stall?: Stall | undefined
}

const LAST_CHANGE: Step = { kind: 'wait', for: 'the last change of the members' }
const NEWEST_CONFIGURATION: Step = {
  kind: 'wait',
  for: 'the newest configuration, which its leader does not know yet'
}
const POLL_MS = 250
/** Groups whose members change at the same time: a node that joins many must not stop them all. */
const CHANGES_MAX = 256

/**
 * Changes the members of every group that this node leads, until they are the desired ones. It stores no tasks: after a crash, the next
 * leader compares the two again and goes on.
 */
export class MembershipReconciler {
  readonly #changing = new Set<number>()
  /** By context id. */
  #pending = new Map<number, PendingChange>()
  readonly #timer: Timer
  #isReporting = false

  constructor(private readonly options: MembershipReconcilerOptions) {
    this.#timer = pollContexts(
      options.clock,
      POLL_MS,
      () => options.metadata().contexts.length,
      () => this.poll()
    )
  }

  /** Text for operators; undefined if this node does not lead the group, or the group waits for nothing. */
  waitsFor(contextId: number): string | undefined {
    return this.#pending.get(contextId)?.waitsFor
  }

  /** The changes that keep failing or make no progress, in the groups that this node leads. */
  get failures(): FailingChange[] {
    return [...this.#pending.values()].flatMap(({ context, stall }) =>
      stall === undefined ? [] : [{ context, work: 'members', ...stall }]
    )
  }

  stop(): void {
    this.#timer.cancel()
  }

  poll(): void {
    const metadata = this.options.metadata()
    const settled: [number, number][] = []
    const pending = new Map<number, PendingChange>()
    for (const context of [metadata.admin, ...metadata.contexts]) {
      const { revision } = metadata.groupOf(context)
      if (context.settled >= revision) continue
      const status = this.options.consensus.status(context.group)
      if (status?.role !== 'leader') continue
      const change = this.#changeOf(context, revision, status.term)
      pending.set(context.contextId, change)
      if (this.#advance(context, status, change)) settled.push([context.contextId, revision])
    }
    this.#pending = pending
    if (settled.length > 0) void this.#report(settled)
  }

  #changeOf({ contextId, name }: ContextRecord, revision: number, term: number): PendingChange {
    const known = this.#pending.get(contextId)
    if (known?.revision === revision && known.term === term) return known
    return { context: name, revision, term, sinceMs: this.options.clock.monotonicMs() }
  }

  /** Takes the next step. True when the members are the desired ones. */
  #advance(context: ContextRecord, status: GroupStatus, change: PendingChange): boolean {
    const { step, needed = [] } = this.#nextStep(context, status, change)
    if (step !== LAST_CHANGE) {
      change.waitsFor = step.kind === 'wait' ? step.for : undefined
      if (step.kind !== 'change') change.proposalFailure = undefined
    }
    if (step.kind === 'change' && this.#changing.size < CHANGES_MAX)
      void this.#propose(context, step.changes, change)
    const otherwise = step.kind === 'settled' ? '_admin to record it' : 'the changes of other contexts'
    this.#watch(change, {
      ...status,
      needed,
      waitsFor: step.kind === 'wait' ? step.for : otherwise,
      oldEventsHeld: this.options.oldEventsHeld(context),
      proposalFailure: change.proposalFailure
    })
    return step.kind === 'settled'
  }

  #nextStep(
    context: ContextRecord,
    status: GroupStatus,
    { sinceMs }: PendingChange
  ): { step: Step; needed?: readonly Member[] } {
    const metadata = this.options.metadata()
    if (this.#changing.has(context.group)) return { step: LAST_CHANGE }
    // This node has an old configuration. It would remove members that were added later, and a removed id can't come back.
    if (status.membership.members.some(({ id }) => !metadata.hasGivenId(id)))
      return { step: NEWEST_CONFIGURATION }
    const needed = this.options.needed(context, status.membership.members)
    return { step: nextStepKeeping(needed, metadata.membersOf(context), { sinceMs, ...status }), needed }
  }

  #watch(change: PendingChange, facts: ChangeFacts): void {
    const nowMs = this.options.clock.monotonicMs()
    change.progress = progressAfter(change.progress, facts, nowMs)
    const stall = stallOf(facts, nowMs - change.progress.atMs)
    if (stall !== undefined && change.stall === undefined)
      this.options.log.warn({ context: change.context, reason: stall.reason }, 'a change of members is stuck')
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
      log.info({ context: name, changes: changes.map(describe) }, 'members changed')
    } catch (error) {
      // This also happens when another node becomes leader first. That node goes on.
      change.proposalFailure = reasonOf(error)
      log.debug({ context: name, reason: change.proposalFailure }, 'members are not changed yet')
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
        '_admin does not know yet that members have changed'
      )
    } finally {
      this.#isReporting = false
    }
  }
}

function describe(change: MemberChange): string {
  if (change.kind === 'add') return `${change.member.node} added as ${change.member.role}`
  if (change.kind === 'remove') return `member ${change.id} removed`
  return change.kind === 'role' ? `member ${change.id} is ${change.role}` : `member ${change.id} renamed`
}
