import type { Index } from '../../core/index.js'
import type { StateMachine } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import { encodeStateDigest } from '../messages/extensions.js'
import type { RaftSender } from '../messages/raft-sender.js'

export interface StateDigestSenderDeps {
  readonly replica: Pick<Replica, 'core' | 'applied' | 'stateDigest' | 'isLeader' | 'wake'>
  readonly machine: Pick<StateMachine, 'stateDigest'>
  readonly sender: Pick<RaftSender, 'send'>
}

/** Interval for resending an unchanged digest, in case a message was lost or a member started later. */
const REPEAT_MS = 10_000

/** Sends the leader's state digest to the other members, which compare it with their own. */
export class StateDigestSender {
  #sentIndex: Index = 0
  #repeatAtMs = 0

  constructor(private readonly deps: StateDigestSenderDeps) {}

  /** Sends the digest if this node is the leader and the digest is new or due to be resent. Called once a second. */
  send(nowMs: number): void {
    const { replica, machine, sender } = this.deps
    const { index } = replica.applied
    const { id: from, term, tracker } = replica.core.raft
    if (!replica.isLeader || machine.stateDigest === undefined || tracker.ids.length === 1) return
    if (index === this.#sentIndex && nowMs < this.#repeatAtMs) return
    this.#sentIndex = index
    this.#repeatAtMs = nowMs + REPEAT_MS
    const digest = { index, ...replica.stateDigest.current }
    for (const to of tracker.ids) if (to !== from) sender.send(encodeStateDigest({ to, from, term }, digest))
    replica.wake()
  }
}
