import { type MemberId, type Message, MessageType, Role, type Term } from '../../core/index.js'
import type { Membership } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { SharedResources } from '../shared.js'

/** The timing of a succession, in rounds of the `FailoverScheduler`. */
interface SuccessionTiming {
  /** How long each successor has to itself before the next one campaigns. */
  readonly turnRounds: number
  /** How long the succession lasts at most. After that, the election timeout applies again. */
  readonly roundsMax: number
}

interface Vacancy extends SuccessionTiming {
  /** The term of the leader that has exited. */
  readonly term: Term
  readonly successors: readonly MemberId[]
  /** The number of successors that campaign before this member. */
  readonly rank: number
  round: number
  dueRound: number
  campaigns: number
}

/**
 * Replaces a group's leader whose process has exited, without waiting for the election timeout (docs/adr/0046-fast-failover.md). The
 * remaining voters start pre-votes in turn, in an order that they all compute alike. This only affects when a member campaigns, so a false
 * report is harmless: the members that still hear the leader ignore the pre-votes.
 */
export class Succession {
  #vacancy: Vacancy | undefined

  constructor(
    private readonly replica: Replica,
    private readonly shared: SharedResources
  ) {}

  /** Whether the group is still waiting for its new leader. This includes the election. */
  get isRunning(): boolean {
    const { failure, hasLeader } = this.replica
    return this.#vacancy !== undefined && failure === undefined && !hasLeader
  }

  /** The number of rounds since this member's campaign became due. Negative if it is not due. */
  get overdueRounds(): number {
    const vacancy = this.#current()
    return vacancy === undefined ? -1 : vacancy.round - vacancy.dueRound
  }

  /** Forgets the leader, so that this member grants pre-votes. Returns whether this member is one of the successors. */
  begin(timing: SuccessionTiming): boolean {
    const { replica } = this
    const { id, leader, term } = replica.core.raft
    replica.withCore(core => core.forgetLeader())
    const successors = orderSuccessors(replica.membership, { group: replica.group, term, leader })
    if (!successors.includes(id)) return false
    // A member that cannot write would have to give up leadership again, so it lets the others go first.
    const isUnfit = this.shared.watchdog.isStalled || replica.machine.cannotWrite === true
    const rank = successors.indexOf(id) + (isUnfit ? successors.length : 0)
    const dueRound = rank * timing.turnRounds
    this.#vacancy = { ...timing, term, successors, rank, round: -1, dueRound, campaigns: 0 }
    return true
  }

  /** Starts the next round. The succession has `ended` once there is a leader, and has `expired` if there is none after `roundsMax`. */
  nextRound(): 'running' | 'ended' | 'expired' {
    const vacancy = this.isRunning ? this.#vacancy : undefined
    if (vacancy !== undefined && ++vacancy.round < vacancy.roundsMax) return 'running'
    this.#vacancy = undefined
    return vacancy === undefined ? 'ended' : 'expired'
  }

  /** Starts a pre-vote. It is repeated with exponential backoff, because the other voters may learn of the exit a little later. */
  campaign(): void {
    const vacancy = this.#current()
    if (vacancy === undefined) return
    vacancy.dueRound = vacancy.round + 2 ** vacancy.campaigns++
    if (!this.replica.isPaused) this.replica.withCore(core => core.campaign())
  }

  /**
   * Prevents split votes. If two pre-candidates have equal logs, the earlier successor ignores the later one, so that only one of them gets
   * the other's pre-vote. A member that grants a pre-vote postpones its own campaign. Returns true if the core must not see the message.
   */
  intercept({ type, from, term, index, logTerm }: Message): boolean {
    const vacancy = type === MessageType.preVote ? this.#current() : undefined
    if (vacancy === undefined || term !== vacancy.term + 1) return false
    const { id, role, log } = this.replica.core.raft
    if (!log.isUpToDate(index, logTerm)) return false
    const { successors, round, rank, turnRounds } = vacancy
    const isTie = role === Role.preCandidate && index === log.lastIndex && logTerm === log.lastTerm
    if (isTie && successors.indexOf(id) < successors.indexOf(from)) return true
    vacancy.dueRound = Math.max(vacancy.dueRound, round + Math.max(1, rank) * turnRounds)
    return false
  }

  /** Returns the vacancy until there is a new term. A succession therefore never interrupts an election, and causes at most one. */
  #current(): Vacancy | undefined {
    const isVacant = this.isRunning && this.replica.core.raft.term === this.#vacancy?.term
    return isVacant ? this.#vacancy : undefined
  }
}

/**
 * Returns the voters other than `leader`, in the order in which they campaign. Higher priorities come first. Equal priorities are ordered by
 * rendezvous hashing, which spreads the groups of one node over all others. Members of different releases must agree on this order.
 */
export function orderSuccessors(
  { members, conf }: Pick<Membership, 'members' | 'conf'>,
  { group, term, leader }: { readonly group: number; readonly term: Term; readonly leader: MemberId }
): MemberId[] {
  const weightOf = (id: MemberId) => mix(mix(mix(group) + term) + id)
  return members
    .filter(({ id }) => id !== leader && conf.voters.includes(id))
    .sort((a, b) => b.priority - a.priority || weightOf(b.id) - weightOf(a.id))
    .map(({ id }) => id)
}

/** The 32-bit finalizer of MurmurHash3. It is a bijection, so two members never have the same weight. */
function mix(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35)
  return (second ^ (second >>> 16)) >>> 0
}
