import { type Clock, withTimeout } from '../../../kernel/index.js'
import { beingStopped, GroupFailedError, OutcomeUnknownError } from '../errors.js'
import type { Replica } from '../group/replica.js'
import type { Leadership } from '../leadership/leadership.js'
import type { LogWriter } from '../log/log-writer.js'
import type { CommitGate } from '../members/commit-gate.js'
import type { PendingProposals } from '../requests/pending-proposals.js'
import type { Timing } from '../timing.js'

export interface ClosingGroup {
  readonly id: number
  readonly parts: {
    readonly replica: Pick<Replica, 'failure' | 'until'>
    readonly gate: Pick<CommitGate, 'isDecidedHere'>
    readonly pending: Pick<PendingProposals, 'count' | 'refuseWaiting' | 'rejectInLog'>
    readonly leadership: Pick<Leadership, 'handOverToAnyone'>
  }
  readonly isBusy: boolean
  readonly close: (error: GroupFailedError) => void
}

export interface ClosingNeeds {
  readonly writer: Pick<LogWriter, 'refusal'>
  readonly clock: Pick<Clock, 'after'>
  readonly timing: Timing
}

/**
 * Transfers leadership of all groups concurrently, waiting at most `closeTimeoutMs`. Proposals wait meanwhile, and are then rejected with
 * the new leader's name.
 */
export async function handOverAll(
  groups: readonly ClosingGroup[],
  { clock, timing }: ClosingNeeds
): Promise<void> {
  const handovers = Promise.all(groups.map(group => group.parts.leadership.handOverToAnyone()))
  await withTimeout({ clock, timeoutMs: timing.closeTimeoutMs }, () => handovers)
}

/** Waits for the pending proposals to complete, rejects any that remain, and closes the groups. */
export async function finishGroups(groups: readonly ClosingGroup[], needs: ClosingNeeds): Promise<void> {
  await Promise.all(groups.map(group => settle(group, needs)))
  for (const group of groups) {
    group.parts.pending.refuseWaiting(() => beingStopped(group.id))
    // The next leader may or may not have these entries.
    group.parts.pending.rejectInLog(
      () => new OutcomeUnknownError(group.id, 'this node shut down before it was committed')
    )
    group.close(new GroupFailedError(`replication group ${group.id} is not running`))
  }
}

/**
 * Waits up to `closeTimeoutMs` for pending work to complete. A member that commits by itself keeps waiting as long as its disk is not full,
 * because no other node can finish its work. A member that depends on an active backup does not, as the backup may never return.
 */
async function settle(group: ClosingGroup, { writer, timing }: ClosingNeeds): Promise<void> {
  const { replica, pending, gate } = group.parts
  const isSettled = () => replica.failure !== undefined || (pending.count === 0 && !group.isBusy)
  const isAlone = () => gate.isDecidedHere && writer.refusal === undefined
  while (!(await replica.until(timing.closeTimeoutMs, isSettled)) && isAlone());
}
