import type { Progress } from '../progress.js'
import type { Raft } from '../raft.js'
import { sendAppend, sendTimeoutNow } from '../replication.js'
import { type MemberId, NONE } from '../types.js'

/** Starts a leadership transfer (dissertation §3.10). Proposals are dropped during the transfer, so that the target can catch up. */
export function handleTransfer(raft: Raft, target: MemberId, progress: Progress): void {
  if (progress.isLearner) {
    raft.trace.debug(() => `${raft.hex} is learner. Ignored transferring leadership`)
    return
  }
  if (!progress.recentActive) {
    raft.trace.debug(
      () => `${raft.hex} has not heard from ${target.toString(16)}. Ignored transferring leadership`
    )
    return
  }
  if (!abortPreviousTransfer(raft, target)) return
  if (target === raft.id) {
    raft.trace.debug(() => `${raft.hex} is already leader. Ignored transferring leadership to self`)
    return
  }
  const name = target.toString(16)
  raft.trace.info(() => `${raft.hex} [term ${raft.term}] starts to transfer leadership to ${name}`)
  // The transfer must complete within one election timeout.
  raft.electionElapsed = 0
  raft.leadTransferee = target
  if (progress.match === raft.log.lastIndex) {
    sendTimeoutNow(raft, target)
    raft.trace.info(
      () => `${raft.hex} sends MsgTimeoutNow to ${name} immediately as ${name} already has up-to-date log`
    )
  } else {
    sendAppend(raft, target)
  }
}

/** Aborts any transfer to another node. If a transfer to `target` is already in progress, returns false and keeps its deadline. */
function abortPreviousTransfer(raft: Raft, target: MemberId): boolean {
  const previous = raft.leadTransferee
  if (previous === NONE) return true
  if (previous === target) {
    raft.trace.info(
      () =>
        `${raft.hex} [term ${raft.term}] transfer leadership to ${target.toString(16)} is in progress, ignores request to same node ${target.toString(16)}`
    )
    return false
  }
  raft.abortTransfer()
  raft.trace.info(
    () => `${raft.hex} [term ${raft.term}] abort previous transferring leadership to ${previous.toString(16)}`
  )
  return true
}

/** Sends MsgTimeoutNow to the transfer target once it has caught up with the leader's log. */
export function maybeSendTimeoutNow(raft: Raft, from: MemberId, progress: Progress): void {
  if (from !== raft.leadTransferee || progress.match !== raft.log.lastIndex) return
  raft.trace.info(() => `${raft.hex} sent MsgTimeoutNow to ${from.toString(16)} after received MsgAppResp`)
  sendTimeoutNow(raft, from)
}
