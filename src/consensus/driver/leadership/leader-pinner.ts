import type { Clock } from '../../../kernel/index.js'
import type { LeaderPin } from '../../ports.js'
import type { MetadataProposer } from '../group/maintenance.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { isConfChangePending } from '../members/membership.js'
import type { Timing } from '../timing.js'

export interface LeaderPinnerDeps {
  readonly replica: Pick<Replica, 'core' | 'membership' | 'isLeader' | 'waitUntil'>
  readonly peers: Pick<GroupPeers, 'notLeader'>
  readonly metadataProposer: Pick<MetadataProposer, 'proposePin'>
  readonly clock: Pick<Clock, 'now'>
  readonly timing: Timing
}

/** Records an operator's choice of a group's leader in the log, so that it survives elections and restarts. */
export class LeaderPinner {
  /** A pin that is not in the log yet. It holds for as long as this node remains the leader. */
  #requested: LeaderPin | undefined

  constructor(private readonly deps: LeaderPinnerDeps) {}

  /** The pin in effect, or undefined if there is none or it has expired. */
  get current(): LeaderPin | undefined {
    const { replica, clock } = this.deps
    const pin = this.#requested ?? replica.membership.pin
    return pin?.untilMs === undefined || clock.now() < pin.untilMs ? pin : undefined
  }

  /**
   * Pins leadership to this node, for `forMs` or indefinitely. Rejects with `NotLeaderError` on a follower. Usually resolves once the pin is
   * committed. If the log cannot take it now, `propose` stores it later.
   */
  async pin(forMs?: number): Promise<void> {
    const { replica, peers, clock, timing } = this.deps
    if (!replica.isLeader) throw peers.notLeader()
    const member = replica.membership.self
    this.#requested = forMs === undefined ? { member } : { member, untilMs: clock.now() + forMs }
    const waitUntil = (holds: () => boolean) =>
      replica.waitUntil(timing.transferTimeoutMs, () => !replica.isLeader || holds())
    await waitUntil(() => !isConfChangePending(replica.core))
    if (this.propose()) await waitUntil(() => this.#isStored())
    if (!replica.isLeader && !this.#isPinnedHere()) throw peers.notLeader()
  }

  /** Proposes the requested pin, if it is not stored yet. Returns whether it has done so. Called once a second on the leader. */
  propose(): boolean {
    if (this.#isStored()) this.#requested = undefined
    return this.#requested !== undefined && this.deps.metadataProposer.proposePin(this.#requested)
  }

  leaderChanged(): void {
    this.#requested = undefined
  }

  #isStored(): boolean {
    const { pin } = this.deps.replica.membership
    return pin?.member === this.#requested?.member && pin?.untilMs === this.#requested?.untilMs
  }

  #isPinnedHere(): boolean {
    const { pin, self } = this.deps.replica.membership
    return pin?.member === self
  }
}
