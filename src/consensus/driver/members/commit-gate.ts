import { decodeConfChange, type GateRule, type MemberId } from '../../core/index.js'
import { ProgressState } from '../../core/progress.js'
import type { Member } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { BackupReach } from '../messages/extensions.js'
import type { SharedResources } from '../shared.js'
import type { GroupPeers } from './group-peers.js'
import { decodeMemberTable, memberName } from './membership.js'

/**
 * A leader that hands over because its active backups accept connections but do not respond reports `wasUnanswered` for this long. Meanwhile,
 * it takes over again only from a leader that cannot connect to them at all.
 */
const UNANSWERED_PAUSE_MS = 600_000

/** A temporary reduction in the number of active backups required for a commit. */
export interface GateRelaxation {
  readonly required: number
  readonly untilMs: number
  /** The unresponsive backups that are being removed, if any. Once they have all left the gate, the relaxation ends early. */
  readonly dead?: readonly MemberId[]
}

/** Configures which active backups must store an entry before the core commits it (`core/gate.ts`). */
export class CommitGate {
  #relaxed: GateRelaxation | undefined
  /** When the leader or the membership last changed. */
  #changedMs = 0
  /** Since when this leader has lacked the active backups that another voter reaches. */
  #blockedMs: number | undefined
  #unansweredUntilMs = 0

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly shared: SharedResources
  ) {
    this.#updateCore()
  }

  /** The gate rule for the current membership. */
  get rule(): GateRule {
    return { members: this.replica.membership.gate ?? [], required: this.required }
  }

  /** Number of active backups that must store an entry before it is committed. It is lower while the gate is relaxed. */
  get required(): number {
    const { gate = [] } = this.replica.membership
    const required = Math.min(this.shared.minActiveBackups, gate.length)
    const relaxed = this.#relaxed
    return relaxed === undefined ? required : Math.min(required, relaxed.required)
  }

  /** Whether this node commits by itself: it is the sole voter, and no active backup is required. */
  get commitsLocally(): boolean {
    return this.replica.isSoleVoter && this.required === 0
  }

  /** Whether so many active backups are known to be unreachable that nothing can be committed. */
  get isBlocked(): boolean {
    const { gate = [] } = this.replica.membership
    return gate.filter(id => !this.peers.isUnreachable(id)).length < this.required
  }

  /** What this node could commit with if it were the leader. Undefined if no backup is required. */
  get reach(): BackupReach | undefined {
    const { transport, now } = this.shared
    const { required } = this
    if (required === 0 || transport?.reaches === undefined) return undefined
    const { gate = [], conf, self } = this.replica.membership
    const count = (ids: readonly MemberId[]) =>
      ids.filter(id => id === self || transport.reaches!(this.peers.nodeOf(id) ?? '')).length
    const couldCommit = 2 * count(conf.voters) > conf.voters.length && count(gate) >= required
    return { backups: couldCommit ? required : 0, wasUnanswered: now() < this.#unansweredUntilMs }
  }

  /**
   * Returns the node that should take over, because it reaches the active backups and this leader does not. That must have been so for an
   * election timeout, because the nodes do not notice a backup's stop or start at the same moment. Called once a second.
   */
  findBetterLeader(nowMs: number): string | undefined {
    const { replica, peers } = this
    const { gate = [] } = replica.membership
    // A backup is silent while it installs a state, and a new leader would have to send that again.
    const responds = (id: MemberId) =>
      peers.isActive(id) || replica.core.raft.tracker.progress.get(id)?.state === ProgressState.snapshot
    const isBlocked = replica.isLeader && gate.filter(responds).length < this.required
    const better = isBlocked ? this.#findUnblockedVoter() : undefined
    this.#blockedMs = better === undefined ? undefined : (this.#blockedMs ?? nowMs)
    if (better === undefined || nowMs - this.#blockedMs! < this.shared.timing.maxElectionMs) return undefined
    this.#blockedMs = undefined
    // The link works in one direction only, or the backup responds to nobody. Leadership would otherwise come back, again and again.
    if (this.reach?.backups !== 0) this.#unansweredUntilMs = nowMs + UNANSWERED_PAUSE_MS
    return peers.nodeOf(better)
  }

  relax(relaxation: GateRelaxation): void {
    this.replica.withCore(() => {
      this.#relaxed = relaxation
      this.#updateCore()
    })
  }

  /**
   * Relaxes the gate so that it no longer waits for unresponsive backups in `departing`. Otherwise the entry that removes those backups
   * could never be committed. Returns whether the gate was relaxed.
   */
  relaxForUnresponsive(departing: ReadonlySet<MemberId>): boolean {
    const { replica, peers } = this
    const { logger, timing, now } = this.shared
    const { gate = [] } = replica.membership
    const dead = gate.filter(id => departing.has(id) && !peers.isActive(id))
    if (dead.length === 0) return false
    const required = gate.filter(id => !departing.has(id) && peers.isActive(id)).length
    if (required >= this.required) return false
    logger.warn(
      { group: replica.group, required, leaving: [...departing] },
      'commit gate relaxed to remove an unresponsive backup'
    )
    this.relax({ required, untilMs: now() + timing.catchUpTimeoutMs, dead })
    return true
  }

  /**
   * On the leader, relaxes the gate for a membership change that is in the log but not applied. An earlier leader may have completed that
   * change without the commit index reaching this node's disk. The backups that it removed are then gone, and nobody proposes it again.
   */
  relaxForPendingChange(nowMs: number): void {
    const { isLeader, membership } = this.replica
    // A new leader needs time to find out which backups respond.
    if (!isLeader || this.required === 0 || nowMs - this.#changedMs < this.shared.timing.transferTimeoutMs)
      return
    const members = this.#latestMembers()
    const stays = (id: MemberId) =>
      members.some(member => member.id === id && member.role === 'ACTIVE_BACKUP')
    const { gate = [] } = membership
    // No operator has asked for this relaxation, so it must not go below what the new membership requires.
    const staying = gate.filter(stays)
    if (staying.filter(id => this.peers.isActive(id)).length < Math.min(this.required, staying.length)) return
    this.relaxForUnresponsive(new Set(gate.filter(id => !stays(id))))
  }

  checkRelaxed(nowMs: number): void {
    if (this.#relaxed === undefined || (this.replica.isLeader && nowMs < this.#relaxed.untilMs)) return
    this.#relaxed = undefined
    this.#updateCore()
  }

  membershipChanged(): void {
    const { isLeader, membership } = this.replica
    const { gate = [] } = membership
    this.#changedMs = this.shared.now()
    // A relaxation also ends when this node loses leadership.
    const isOver = this.#relaxed?.dead?.every(id => !gate.includes(id)) ?? false
    if (isOver || !isLeader) this.#relaxed = undefined
    this.#updateCore()
  }

  /** Explains why a proposal was not committed. The text names the members that block the commit, so the operator knows what to fix. */
  whyNotCommitted(): string {
    const { replica, peers } = this
    const { isLeader, membership } = replica
    const late = 'the entry was not committed in time'
    if (!isLeader) return late
    const namesOf = (ids: readonly MemberId[]) => ids.map(id => memberName(membership, id)).join(', ')
    const { gate = [], members, self } = membership
    const silent = gate.filter(id => id !== self && !peers.isActive(id))
    if (gate.length - silent.length < this.required)
      return `commits require the active backup ${namesOf(silent)}, which is not responding. Start it, or change its role to PASSIVE_BACKUP`
    const full = members
      .map(({ id }) => id)
      .filter(id => peers.isActive(id) && peers.reportOf(id)?.isDiskStalled === true)
    return full.length === 0
      ? late
      : `${late}. Members with a full, nearly full or stalled disk: ${namesOf(full)}. Free up space on those nodes`
  }

  /** Returns the voter with the longest log among those that could commit, with no fewer backups than this node requires. */
  #findUnblockedVoter(): MemberId | undefined {
    const { replica, peers } = this
    const { conf, self } = replica.membership
    const isDisconnected = this.reach?.backups === 0
    const isBetter = (id: MemberId) => {
      const { backups = 0, wasUnanswered } = peers.reportOf(id)?.reach ?? {}
      return backups >= this.required && (isDisconnected || !wasUnanswered)
    }
    const matchOf = (id: MemberId) => replica.core.raft.tracker.progress.get(id)?.match ?? 0
    const voters = conf.voters.filter(id => id !== self && peers.canTakeOver(id) && isBetter(id))
    return voters.sort((a, b) => matchOf(b) - matchOf(a))[0]
  }

  /** Returns the members as of the last configuration entry in the log, or the applied members while that entry is being loaded. */
  #latestMembers(): readonly Member[] {
    const { core, applied, membership } = this.replica
    const { log } = core.raft
    const index = log.confIndexes.at(-1) ?? 0
    const entry = index > applied.index ? log.slice(index, index + 1, 0)?.[0] : undefined
    const table = entry && decodeMemberTable(decodeConfChange(entry.data).context)
    return (table ?? membership).members
  }

  #updateCore(): void {
    this.replica.core.setGate(this.rule)
  }
}
