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

/** Proposes updates to the group's metadata through the log, so that all members adopt them at the same index. Use only on the leader. */
export class Agreements {
  constructor(private readonly needs: AgreementsNeeds) {}

  /**
   * Proposes a higher feature version once every member has reported that it supports it, so that members never apply an entry differently
   * during a rolling upgrade.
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
    // Every new group sets an initial feature version. That is not an upgrade, so it is not logged.
    if (replica.membership.rules === undefined) return
    logger.info(
      { group: replica.group, rules: known },
      'feature version raised; older versions of Myelin can no longer be members of this group'
    )
  }

  /** Proposes the reported disk identities, so that every member enforces them. */
  agreeOnDisks(): void {
    const { disks } = this.needs
    if (disks.hasNews) this.#propose({ disks: disks.known })
  }

  /**
   * Proposes a higher purge floor, up to which primaries may delete old events because the secondaries have them. Setting it through the
   * log makes all primaries delete the same events. Whatever a secondary has applied is durable there, in its log or its state.
   */
  agreeOnPurgeFloor(): void {
    const { replica } = this.needs
    const floor = this.#appliedBySecondaries()
    // The floor must be above the last configuration entry. Otherwise each entry that raises it would trigger another one.
    const isNews = floor > replica.core.raft.confIndex && floor > (replica.membership.purgeFloor ?? 0)
    if (isNews) this.#propose({ purgeFloor: floor })
  }

  /** Returns the index that all active secondaries have applied, or 0 if none is active. */
  #appliedBySecondaries(): Index {
    const { replica, peers } = this.needs
    const available = replica.membership.members.filter(
      ({ id, role }) => role === 'SECONDARY' && peers.isActive(id)
    )
    if (available.length === 0) return 0
    return Math.min(...available.map(({ id }) => peers.reportOf(id)?.applied ?? 0))
  }

  /** Returns false if another configuration change is in progress, in which case the caller must retry later. */
  #propose(fact: Omit<MembershipTable, 'members' | 'removed'>): boolean {
    const { replica } = this.needs
    if (isChanging(replica.core)) return false
    const { members, self } = replica.membership
    replica.tell(core => core.proposeConfChange(tableUpdate(self, { members, ...fact })))
    return true
  }
}
