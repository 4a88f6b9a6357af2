import { completeAutoLeave } from './membership.js'
import { Message, MessageType } from './message.js'
import type { Raft } from './raft.js'
import { NONE, Role } from './types.js'

/** Returns a random election timeout in [electionTicks, electionTicksMax]. Randomization makes split votes unlikely (Raft §5.2). */
export function randomElectionTimeout({ electionTicks, electionTicksMax, random }: Raft['options']): number {
  return electionTicks + Math.floor(random() * (electionTicksMax - electionTicks + 1))
}

/** Advances the election timer of a follower or candidate, and starts a campaign when it expires. */
export function tickElection(raft: Raft): void {
  raft.electionElapsed++
  if (!raft.isPromotable || raft.electionElapsed < raft.randomizedElectionTimeout) return
  raft.electionElapsed = 0
  raft.step(new Message(MessageType.hup, NONE, raft.id))
}

/** Advances the leader's timers: CheckQuorum, the leadership transfer timeout and heartbeats. */
export function tickLeader(raft: Raft): void {
  const { options } = raft
  raft.heartbeatElapsed++
  raft.electionElapsed++
  raft.quorumElapsed++
  if (raft.quorumElapsed >= options.checkQuorumTicks) {
    raft.quorumElapsed = 0
    if (options.checkQuorum) raft.step(new Message(MessageType.checkQuorum, NONE, raft.id))
  }
  if (raft.electionElapsed >= options.electionTicks) {
    raft.electionElapsed = 0
    // Abort a transfer that has not completed within an election timeout (dissertation §3.10).
    if (raft.role === Role.leader) raft.abortTransfer()
    // The transfer may have dropped the proposal to leave a joint configuration, so retry it.
    completeAutoLeave(raft)
  }
  if (raft.role !== Role.leader || raft.heartbeatElapsed < options.heartbeatTicks) return
  raft.heartbeatElapsed = 0
  raft.step(new Message(MessageType.beat, NONE, raft.id))
}
