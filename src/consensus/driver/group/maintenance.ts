import type { Logger } from '../../../kernel/index.js'
import type { Index } from '../../core/index.js'
import type { LeaderPin, StateMachine } from '../../ports.js'
import type { DiskIdentities } from '../members/disk-identities.js'
import type { GroupPeers } from '../members/group-peers.js'
import {
  createTableUpdate,
  isConfChangePending,
  type MembershipTable,
  storesLog
} from '../members/membership.js'
import type { Replica } from './replica.js'

export interface MetadataProposerDeps {
  readonly replica: Pick<Replica, 'group' | 'core' | 'membership' | 'withCore'>
  readonly machine: Pick<StateMachine, 'featureVersionMax'>
  readonly peers: Pick<GroupPeers, 'isActive' | 'reportOf'>
  readonly disks: Pick<DiskIdentities, 'known' | 'shouldPropose'>
  readonly logger: Logger
}

/** Proposes updates to the group's metadata through the log, so that all members adopt them at the same index. Use only on the leader. */
export class MetadataProposer {
  constructor(private readonly deps: MetadataProposerDeps) {}

  /**
   * Proposes a higher feature version once every member has reported support for that version. This ensures that all members apply each
   * entry in the same way during a rolling upgrade.
   */
  proposeFeatureVersion(): void {
    const { replica, machine, peers, logger } = this.deps
    const { rules: current = 1, members, self } = replica.membership
    let supported = machine.featureVersionMax ?? 1
    for (const member of members) {
      if (member.id !== self && storesLog(member)) {
        supported = Math.min(supported, peers.reportOf(member.id)?.featureVersionMax ?? 1)
      }
    }
    if (supported <= current || !this.#propose({ rules: supported })) return
    // Every new group sets an initial feature version. That is not an upgrade, so it is not logged.
    if (replica.membership.rules === undefined) return
    logger.info(
      { group: replica.group, rules: supported },
      'feature version raised; older versions of Myelin can no longer be members of this group'
    )
  }

  /** Proposes the reported disk identities, so that every member enforces them. */
  proposeDiskIdentities(): void {
    const { disks } = this.deps
    if (disks.shouldPropose) this.#propose({ disks: disks.known })
  }

  /** Returns false if another configuration change is in progress. */
  proposePin(pin: LeaderPin): boolean {
    return this.#propose({ pin })
  }

  /**
   * Proposes a higher purge floor. Primaries may delete old events up to this index, because the secondaries have applied them and
   * therefore store them durably. The floor is replicated through the log, so that all primaries delete the same events.
   */
  proposePurgeFloor(): void {
    const { replica } = this.deps
    const floor = this.#appliedBySecondaries()
    // Raising the floor appends a configuration entry. Require progress beyond that entry, or each raise would trigger another.
    const hasAdvanced = floor > replica.core.raft.confIndex && floor > (replica.membership.purgeFloor ?? 0)
    if (hasAdvanced) this.#propose({ purgeFloor: floor })
  }

  /** Returns the highest index that every active secondary has applied, or 0 if no secondary is active. */
  #appliedBySecondaries(): Index {
    const { replica, peers } = this.deps
    const available = replica.membership.members.filter(
      ({ id, role }) => role === 'SECONDARY' && peers.isActive(id)
    )
    if (available.length === 0) return 0
    return Math.min(...available.map(({ id }) => peers.reportOf(id)?.applied ?? 0))
  }

  /** Returns false if another configuration change is in progress, in which case the caller must retry later. */
  #propose(update: Omit<MembershipTable, 'members' | 'removed'>): boolean {
    const { replica } = this.deps
    if (isConfChangePending(replica.core)) return false
    const { members, self } = replica.membership
    replica.withCore(core => core.proposeConfChange(createTableUpdate(self, { members, ...update })))
    return true
  }
}
