import type { Logger } from '../../../kernel/index.js'
import type { GateRule, MemberId } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { Timing } from '../timing.js'
import { nameOf } from './membership.js'
import type { Peers } from './peers.js'

export interface CommitGateNeeds {
  readonly replica: Pick<Replica, 'group' | 'core' | 'membership' | 'isLeader' | 'isSoleVoter' | 'tell'>
  readonly peers: Pick<Peers, 'isActive' | 'reportOf'>
  readonly minActiveBackups: number
  readonly logger: Logger
  readonly timing: Timing
  readonly now: () => number
}

/** Temporarily, commits need fewer active backups than configured. */
export interface Relaxation {
  readonly required: number
  readonly untilMs: number
  /** The dead backups for which the gate is relaxed. It ends once none of them is in the gate. Absent: it ends at `untilMs`. */
  readonly dead?: readonly MemberId[]
}

/** Tells the core of one group which active backups must have an entry before it is committed (`core/gate.ts`). */
export class CommitGate {
  #relaxed: Relaxation | undefined

  constructor(private readonly needs: CommitGateNeeds) {
    this.#tellCore()
  }

  /** The commit gate for the core, according to the current members. */
  get rule(): GateRule {
    return { members: this.needs.replica.membership.gate ?? [], required: this.required }
  }

  /** How many active backups must have an entry on disk before it is committed. Lower while the gate is relaxed. */
  get required(): number {
    const { gate = [] } = this.needs.replica.membership
    const required = Math.min(this.needs.minActiveBackups, gate.length)
    const relaxed = this.#relaxed
    return relaxed === undefined ? required : Math.min(required, relaxed.required)
  }

  /** True if this node commits by itself: it is the sole voter, and no active backup guards the commits. */
  get isDecidedHere(): boolean {
    return this.needs.replica.isSoleVoter && this.required === 0
  }

  relax(relaxation: Relaxation): void {
    this.needs.replica.tell(() => {
      this.#relaxed = relaxation
      this.#tellCore()
    })
  }

  /**
   * The leader waits for active backups before it commits anything, also the removal of a backup that is dead. So it stops waiting for
   * the dead ones first. False: none of them is dead.
   */
  relaxForDead(leavers: ReadonlySet<MemberId>): boolean {
    const { replica, peers, logger, timing, now } = this.needs
    const { gate = [] } = replica.membership
    const dead = gate.filter(id => leavers.has(id) && !peers.isActive(id))
    if (dead.length === 0) return false
    const required = gate.filter(id => !leavers.has(id) && peers.isActive(id)).length
    if (required >= this.required) return false
    logger.warn(
      { group: replica.group, required, leaving: [...leavers] },
      'the commit gate is relaxed to remove a backup that does not answer'
    )
    this.relax({ required, untilMs: now() + timing.catchUpTimeoutMs, dead })
    return true
  }

  checkRelaxed(nowMs: number): void {
    if (this.#relaxed === undefined || (this.needs.replica.isLeader && nowMs < this.#relaxed.untilMs)) return
    this.#relaxed = undefined
    this.#tellCore()
  }

  membershipChanged(): void {
    const { isLeader, membership } = this.needs.replica
    const { gate = [] } = membership
    // A relaxed gate ends when this node no longer leads.
    const isOver = this.#relaxed?.dead?.every(id => !gate.includes(id)) ?? false
    if (isOver || !isLeader) this.#relaxed = undefined
    this.#tellCore()
  }

  /** Names the members that prevent the commit, because the operator has to repair something there. */
  whyNotCommitted(): string {
    const { replica, peers } = this.needs
    const { isLeader, membership } = replica
    const late = 'it was not committed in time'
    if (!isLeader) return late
    const namesOf = (ids: readonly MemberId[]) => ids.map(id => nameOf(membership, id)).join(', ')
    const { gate = [], members, self } = membership
    const silent = gate.filter(id => id !== self && !peers.isActive(id))
    if (gate.length - silent.length < this.required)
      return `nothing is committed without the active backup ${namesOf(silent)}, which does not answer. Start it, or change its role to PASSIVE_BACKUP`
    const full = members
      .map(({ id }) => id)
      .filter(id => peers.isActive(id) && peers.reportOf(id)?.isDiskStalled === true)
    return full.length === 0
      ? late
      : `${late}. Members with a full, nearly full or stalled disk: ${namesOf(full)}. Free some space there`
  }

  #tellCore(): void {
    this.needs.replica.core.setGate(this.rule)
  }
}
