import { ConfChanger } from './changer.js'
import { type ConfChange, encodeConfChange, entersJoint, isLeaveJoint, LEAVE_JOINT } from './conf-change.js'
import type { GateRule } from './gate.js'
import { Message, MessageType } from './message.js'
import type { Raft } from './raft.js'
import { releaseConfirmedReads, releasePostponedReads } from './reads.js'
import { broadcastAppend, maybeCommit, maybeSendAppend } from './replication.js'
import { restoreConfig } from './restore.js'
import { type ConfState, EntryKind, type Index, isMember, NONE, Role, type SnapshotMeta } from './types.js'

/** Placeholder flow control limits. They are used when a configuration is computed without being activated. */
const NO_LIMITS = { inflightMessagesMax: 1, inflightBytesMax: 0 }

export interface ConfChangeInput {
  readonly change: ConfChange
  /** Computes the commit gate for the new configuration. If undefined, the gate is unchanged. */
  readonly computeGate: ((conf: ConfState) => GateRule) | undefined
}

/**
 * Applies the configuration change at `index` and returns the resulting configuration. The change is skipped if an installed snapshot
 * already includes it. Applying it a second time could fail, or undo a later change.
 */
export function applyConfChange(
  raft: Raft,
  index: Index,
  { change, computeGate }: ConfChangeInput
): ConfState {
  if (index <= raft.confIndex) return raft.tracker.config.toConfState()
  const changer = new ConfChanger(raft.tracker, raft.log.lastIndex)
  if (isLeaveJoint(change)) raft.tracker = changer.leaveJoint()
  else if (entersJoint(change)) raft.tracker = changer.enterJoint(change)
  else raft.tracker = changer.simple(change.changes)
  // Update the gate before the commit index is recomputed, because the old gate does not include the new members.
  if (computeGate !== undefined) raft.gate.set(computeGate(raft.tracker.config.toConfState()))
  raft.confIndex = index
  return switchToConfig(raft)
}

/** Activates the configuration in `raft.tracker`. A leader also re-evaluates its commit index, pending reads and leadership transfer. */
export function switchToConfig(raft: Raft): ConfState {
  const { tracker } = raft
  raft.trace.info(() => `${raft.hex} switched to configuration ${tracker.config}`)
  const conf = tracker.config.toConfState()
  const own = tracker.progress.get(raft.id)
  raft.isLearner = own?.isLearner ?? false
  if (raft.role !== Role.leader) return conf
  if (own === undefined || own.isLearner) {
    // This node was removed or demoted, and must not keep leading a group in which it has no vote (etcd #11038).
    if (raft.options.stepDownOnRemoval) raft.becomeFollower(raft.term, NONE)
    return conf
  }
  if (conf.voters.length === 0) return conf
  // The new quorum may be smaller, in which case pending entries can be committed immediately.
  if (maybeCommit(raft)) {
    releasePostponedReads(raft)
    broadcastAppend(raft)
  } else {
    for (const id of tracker.ids) if (id !== raft.id) maybeSendAppend(raft, id, false)
  }
  releaseConfirmedReads(raft)
  if (raft.leadTransferee !== NONE && !tracker.voterIds.includes(raft.leadTransferee)) raft.abortTransfer()
  return conf
}

/** On the leader, proposes `LEAVE_JOINT` if the configuration has `autoLeave` set and the entry that made it joint has been applied. */
export function completeAutoLeave(raft: Raft): void {
  const { config } = raft.tracker
  if (!config.autoLeave || raft.role !== Role.leader || raft.log.applied < raft.pendingConfIndex) return
  const leave = new Message(MessageType.propose, NONE, raft.id)
  leave.entries = [{ index: 0, term: 0, kind: EntryKind.confChange, data: encodeConfChange(LEAVE_JOINT) }]
  const error = raft.step(leave)
  if (error === undefined) {
    raft.trace.info(() => `initiating automatic transition out of joint configuration ${config}`)
  } else {
    raft.trace.debug(
      () => `not initiating automatic transition out of joint configuration ${config}: raft proposal dropped`
    )
  }
}

/**
 * Replaces the log and the configuration with those of a snapshot (Raft §7). Returns false if the snapshot is obsolete, if the log already
 * contains the snapshot's last entry, or if this node is not in the snapshot's configuration.
 */
export function restoreSnapshot(raft: Raft, snapshot: SnapshotMeta): boolean {
  const { index, term, conf } = snapshot
  if (index <= raft.log.committed) return false
  if (raft.role !== Role.follower) {
    raft.trace.warn(() => `${raft.hex} attempted to restore snapshot as leader; should never happen`)
    raft.becomeFollower(raft.term + 1, NONE)
    return false
  }
  if (!isMember(conf, raft.id)) {
    raft.trace.warn(
      () =>
        `${raft.hex} attempted to restore snapshot but it is not in the ConfState ${describeConfState(conf)}; should never happen`
    )
    return false
  }
  if (raft.log.matches(index, term)) {
    const { committed, lastIndex, lastTerm } = raft.log
    raft.trace.info(
      () =>
        `${raft.hex} [commit: ${committed}, lastindex: ${lastIndex}, lastterm: ${lastTerm}] fast-forwarded commit to snapshot [index: ${index}, term: ${term}]`
    )
    raft.log.commitTo(index)
    return false
  }
  raft.log.restore(snapshot)
  raft.tracker = restoreConfig(conf, raft.log.lastIndex, raft.options)
  raft.confIndex = index
  switchToConfig(raft)
  const own = raft.tracker.progress.get(raft.id)!
  own.maybeUpdate(own.next - 1)
  const { committed, lastIndex, lastTerm } = raft.log
  raft.trace.info(
    () =>
      `${raft.hex} [commit: ${committed}, lastindex: ${lastIndex}, lastterm: ${lastTerm}] restored snapshot [index: ${index}, term: ${term}]`
  )
  return true
}

export function describeConfState(conf: ConfState): string {
  const { voters, outgoing, learners, learnersNext, autoLeave } = conf
  return `Voters:[${voters.join(' ')}] VotersOutgoing:[${outgoing.join(' ')}] Learners:[${learners.join(' ')}] LearnersNext:[${learnersNext.join(' ')}] AutoLeave:${autoLeave}`
}

/** Returns the configuration that results from applying `change` to `conf`. Has no side effects. */
export function confStateAfter(conf: ConfState, change: ConfChange): ConfState {
  const changer = new ConfChanger(restoreConfig(conf, 0, NO_LIMITS), 0)
  if (isLeaveJoint(change)) return changer.leaveJoint().config.toConfState()
  const tracker = entersJoint(change) ? changer.enterJoint(change) : changer.simple(change.changes)
  return tracker.config.toConfState()
}
