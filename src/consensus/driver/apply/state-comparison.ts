import type { Index } from '../../core/index.js'
import type { StateMachine } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import { encodeStateDigest } from '../messages/extensions.js'
import type { Sender } from '../messages/sender.js'

export interface StateComparisonNeeds {
  readonly replica: Pick<Replica, 'core' | 'applied' | 'stateDigest' | 'isLeader' | 'wake'>
  readonly machine: Pick<StateMachine, 'stateDigest'>
  readonly sender: Pick<Sender, 'send'>
}

/** An unchanged digest is repeated, because a message may be lost and a member may start later. */
const REPEAT_MS = 10_000

/** The leader sends its state digest to the other members, which compare it with their own. */
export class StateComparison {
  #sentIndex: Index = 0
  #repeatAtMs = 0

  constructor(private readonly needs: StateComparisonNeeds) {}

  /** Called once a second. */
  send(nowMs: number): void {
    const { replica, machine, sender } = this.needs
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
