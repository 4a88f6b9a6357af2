import type { Consensus, GroupStatus, Member, MemberChange } from '../../consensus/index.js'
import { type Clock, type Logger, reasonOf, type Timer } from '../../kernel/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { pollContexts } from '../metadata/poll-contexts.js'
import type { ContextRecord } from '../metadata/records.js'
import { nextStepKeeping } from './next-step.js'

export interface MembershipReconcilerOptions {
  readonly metadata: () => ClusterMetadata
  readonly consensus: Pick<Consensus, 'status' | 'proposeMembership'>
  /** Those of the actual members that must stay as they are for now, because they may have the last copy of old events. */
  readonly needed: (context: ContextRecord, actual: readonly Member[]) => readonly Member[]
  /** Tells `_admin` that these revisions are in force, by context id. */
  readonly report: (revisions: readonly (readonly [number, number])[]) => Promise<void>
  readonly clock: Clock
  readonly log: Logger
}

const POLL_MS = 250
/** Groups whose members change at the same time: a node that joins many must not stop them all. */
const CHANGES_MAX = 256

/**
 * Changes the members of every group that this node leads, until they are the wanted ones. It stores no tasks: after a crash, the next
 * leader compares the two again and goes on.
 */
export class MembershipReconciler {
  readonly #changing = new Set<number>()
  /** By context id, what a group waits for. */
  readonly #waits = new Map<number, string>()
  /** By context id, since when this node leads the group in this term, and knows this revision, which is not in force yet. */
  readonly #since = new Map<
    number,
    { readonly revision: number; readonly term: number; readonly atMs: number }
  >()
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
    return this.#waits.get(contextId)
  }

  stop(): void {
    this.#timer.cancel()
  }

  poll(): void {
    const metadata = this.options.metadata()
    const settled: [number, number][] = []
    for (const context of [metadata.admin, ...metadata.contexts]) {
      const { revision } = metadata.groupOf(context)
      if (context.settled >= revision) {
        this.#waits.delete(context.contextId)
        this.#since.delete(context.contextId)
        continue
      }
      const status = this.options.consensus.status(context.group)
      if (status?.role !== 'leader') this.#waits.delete(context.contextId)
      else if (this.#isSettled(metadata, context, status)) settled.push([context.contextId, revision])
    }
    if (settled.length > 0) void this.#report(settled)
  }

  #isSettled(metadata: ClusterMetadata, context: ContextRecord, status: GroupStatus): boolean {
    if (this.#changing.has(context.group)) return false
    // This node has an old configuration. It would remove members that were added later, and a removed id can't come back.
    if (status.membership.members.some(({ id }) => !metadata.hasGivenId(id))) {
      this.#waits.set(context.contextId, 'the newest configuration, which its leader does not know yet')
      return false
    }
    const sinceMs = this.#sinceMs(context, metadata.groupOf(context).revision, status.term)
    const needed = this.options.needed(context, status.membership.members)
    const step = nextStepKeeping(needed, metadata.membersOf(context), { sinceMs, ...status })
    if (step.kind === 'settled') return true
    if (step.kind === 'wait') this.#waits.set(context.contextId, step.for)
    else this.#waits.delete(context.contextId)
    if (step.kind === 'change' && this.#changing.size < CHANGES_MAX) void this.#change(context, step.changes)
    return false
  }

  #sinceMs({ contextId }: ContextRecord, revision: number, term: number): number {
    const known = this.#since.get(contextId)
    if (known?.revision === revision && known.term === term) return known.atMs
    const atMs = this.options.clock.monotonicMs()
    this.#since.set(contextId, { revision, term, atMs })
    return atMs
  }

  async #change({ name, group }: ContextRecord, changes: readonly MemberChange[]): Promise<void> {
    const { consensus, log } = this.options
    this.#changing.add(group)
    try {
      await consensus.proposeMembership(group, changes)
      log.info({ context: name, changes: changes.map(describe) }, 'members changed')
    } catch (error) {
      // This also happens when another node becomes leader first. That node goes on.
      log.debug({ context: name, reason: reasonOf(error) }, 'members are not changed yet')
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
