import type { Logger } from '../../../kernel/index.js'
import type { Index } from '../../core/index.js'
import type { StateMachine } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { Disks } from './disks.js'
import { isChanging, type MembershipTable, storesLog, tableUpdate } from './membership.js'
import type { Peers } from './peers.js'

export interface AgreementsNeeds {
  readonly replica: Pick<Replica, 'group' | 'core' | 'membership' | 'tell'>
  readonly machine: Pick<StateMachine, 'rulesMax'>
  readonly peers: Pick<Peers, 'isActive' | 'reportOf'>
  readonly disks: Pick<Disks, 'known' | 'hasNews'>
  readonly logger: Logger
}

/** The facts that the leader proposes, so that all members adopt them at the same entry. Must be called only on the leader. */
export class Agreements {
  constructor(private readonly needs: AgreementsNeeds) {}

  /**
   * The rules of apply change with an entry. The leader proposes it once every member has reported that it knows the new rules, so
   * that members do not decide differently during a rolling update.
   */
  agreeOnRules(): void {
    const { replica, machine, peers, logger } = this.needs
    const { rules = 1, members, self } = replica.membership
    let known = machine.rulesMax ?? 1
    for (const member of members) {
      if (member.id !== self && storesLog(member)) {
        known = Math.min(known, peers.reportOf(member.id)?.rules ?? 1)
      }
    }
    if (known <= rules || !this.#propose({ rules: known })) return
    // Every new group agrees on its first rules, which says nothing about earlier versions.
    if (replica.membership.rules === undefined) return
    logger.info(
      { group: replica.group, rules: known },
      'the members now apply entries by newer rules, so earlier versions of Myelin cannot be members any more'
    )
  }

  /** Makes the reported identities of disks valid on all members. */
  agreeOnDisks(): void {
    const { disks } = this.needs
    if (disks.hasNews) this.#propose({ disks: disks.known })
  }

  /**
   * Primaries may delete old events that the secondaries have. An entry sets the limit, so that all primaries delete the same
   * events. The limit never decreases. What a secondary has applied is on its disk, in its log or in its state.
   */
  agreeOnPurgeFloor(): void {
    const { replica } = this.needs
    const floor = this.#appliedBySecondaries()
    // The new limit must be above the last configuration entry. Otherwise each entry that sets it would be a reason for the next one.
    const isNews = floor > replica.core.raft.confIndex && floor > (replica.membership.purgeFloor ?? 0)
    if (isNews) this.#propose({ purgeFloor: floor })
  }

  /** The index up to which all active secondaries have applied the log. 0: no secondary is active. */
  #appliedBySecondaries(): Index {
    const { replica, peers } = this.needs
    const available = replica.membership.members.filter(
      ({ id, role }) => role === 'SECONDARY' && peers.isActive(id)
    )
    if (available.length === 0) return 0
    return Math.min(...available.map(({ id }) => peers.reportOf(id)?.applied ?? 0))
  }

  /** False: another change of the configuration is under way, and the caller must try again later. */
  #propose(fact: Omit<MembershipTable, 'members' | 'removed'>): boolean {
    const { replica } = this.needs
    if (isChanging(replica.core)) return false
    const { members, self } = replica.membership
    replica.tell(core => core.proposeConfChange(tableUpdate(self, { members, ...fact })))
    return true
  }
}
