import { type Clock, withTimeout } from '../../../kernel/index.js'
import { GroupFailedError, OutcomeUnknownError, shuttingDownError } from '../errors.js'
import type { PendingProposals } from '../group/pending-proposals.js'
import type { Replica } from '../group/replica.js'
import type { Leadership } from '../leadership/leadership.js'
import type { LogWriter } from '../log/log-writer.js'
import type { CommitGate } from '../members/commit-gate.js'
import type { Timing } from '../timing.js'

export interface ClosingGroup {
  readonly id: number
  readonly components: {
    readonly replica: Pick<Replica, 'failure' | 'waitUntil'>
    readonly gate: Pick<CommitGate, 'commitsLocally'>
    readonly pending: Pick<PendingProposals, 'count' | 'rejectWaiting' | 'rejectInLog'>
    readonly leadership: Pick<Leadership, 'transferToAnyVoter'>
  }
  readonly isBusy: boolean
  readonly close: (error: GroupFailedError) => void
}

export interface ShutdownDeps {
  readonly writer: Pick<LogWriter, 'refusal'>
  readonly clock: Pick<Clock, 'after'>
  readonly timing: Timing
}

/**
 * Transfers leadership of all groups concurrently, waiting at most `closeTimeoutMs`. Proposals are held during the transfer. They are then
 * rejected with an error that names the new leader.
 */
export async function transferAllLeaderships(
  groups: readonly ClosingGroup[],
  { clock, timing }: ShutdownDeps
): Promise<void> {
  const handovers = Promise.all(groups.map(group => group.components.leadership.transferToAnyVoter()))
  await withTimeout({ clock, timeoutMs: timing.closeTimeoutMs }, () => handovers)
}

/** Waits for the pending proposals to complete, rejects any that remain, and closes the groups. */
export async function drainAndCloseGroups(
  groups: readonly ClosingGroup[],
  deps: ShutdownDeps
): Promise<void> {
  await Promise.all(groups.map(group => drain(group, deps)))
  for (const group of groups) {
    group.components.pending.rejectWaiting(() => shuttingDownError(group.id))
    // The next leader may or may not have these entries.
    group.components.pending.rejectInLog(
      () => new OutcomeUnknownError(group.id, 'this node shut down before the entry was committed')
    )
    group.close(new GroupFailedError(`replication group ${group.id} is not running`))
  }
}

/**
 * Waits up to `closeTimeoutMs` for pending work. A member that can commit alone waits indefinitely, because no other node can finish its
 * work. It still gives up at the timeout if its disk is full, or if commits need an active backup, which may never return.
 */
async function drain(group: ClosingGroup, { writer, timing }: ShutdownDeps): Promise<void> {
  const { replica, pending, gate } = group.components
  const isSettled = () => replica.failure !== undefined || (pending.count === 0 && !group.isBusy)
  const isAlone = () => gate.commitsLocally && writer.refusal === undefined
  while (!(await replica.waitUntil(timing.closeTimeoutMs, isSettled)) && isAlone());
}
