import type { Message } from '../../../../src/consensus/core/message.js'
import { message } from './messages.js'
import type { NodeOptions } from './node-options.js'
import { node, type TestNode } from './test-node.js'

/** Creates a leader at term 1 whose first entry is on all nodes. Tests supply the peers' responses. */
export function createLeader(size: number, options: NodeOptions = {}): TestNode {
  const voters = Array.from({ length: size }, (_, i) => i + 1)
  const leader = node({ voters, ...options }).becomeLeader()
  for (const from of voters.slice(1))
    leader.receive(message('appendResponse', { from, to: 1, term: 1, index: 1 }))
  return leader
}

/** Delivers a peer's response to a heartbeat round. */
export function confirmRound(leader: TestNode, from: number, readSequence: number): Message[] {
  return leader.receive(message('heartbeatResponse', { from, to: 1, term: leader.raft.term, readSequence }))
}
