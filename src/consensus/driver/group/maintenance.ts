import type { Index } from '../../core/index.js'
import { storesLog } from '../members/membership.js'
import type { SharedResources } from '../shared.js'
import type { Group } from './group.js'

/** Runs a group's periodic maintenance tasks. Called once a second. */
export function runMaintenance(group: Group, nowMs: number, shared: SharedResources): void {
  const { replica, gate, disks, snapshots, notices, leadership, preferredLeader, membershipChange } = group
  if (replica.failure !== undefined) return
  gate.checkRelaxed(nowMs)
  gate.relaxForPendingChange(nowMs)
  notices.repeatMembers(nowMs)
  snapshots.expireOffers(nowMs)
  group.compaction.advance()
  replica.history.compact(Math.min(replica.core.raft.log.firstIndex - 1, replica.applied.index))
  replica.view.dropCompacted()
  notices.sendStateDigest(nowMs)
  const better = preferredLeader.find(nowMs)
  const unblocked = gate.findBetterLeader(nowMs)
  if (!replica.isLeader || !replica.isRunning) return
  proposeFeatureVersion(group, shared)
  // Once the reported disk identities are in the log, every member enforces them.
  if (disks.shouldPropose) replica.proposeMetadata({ disks: disks.known })
  preferredLeader.proposePin()
  if (unblocked !== undefined) leadership.startTransfer(unblocked)
  // A transfer would abort the membership change, which may be about to remove the preferred member.
  else if (better !== undefined && !membershipChange.isRunning) leadership.startTransfer(better)
  // A leader that is low on disk space would reject every append, so let another member lead. That member may have free space.
  else if (replica.machine.cannotWrite === true) leadership.transferIfQuorumRemains()
}

/**
 * Proposes a higher feature version once every member has reported support for that version. This ensures that all members apply each
 * entry in the same way during a rolling upgrade.
 */
function proposeFeatureVersion(
  { replica, peers }: Group,
  { logger, featureVersions }: SharedResources
): void {
  const { rules: current = 1, members, self } = replica.membership
  let supported = Math.min(replica.machine.featureVersionMax ?? 1, featureVersions.limitOf(replica.group))
  for (const member of members) {
    if (member.id !== self && storesLog(member)) {
      supported = Math.min(supported, peers.reportOf(member.id)?.featureVersionMax ?? 1)
    }
  }
  if (supported <= current || !replica.proposeMetadata({ rules: supported })) return
  // Every new group sets an initial feature version. That is not an upgrade, so it is not logged.
  if (replica.membership.rules === undefined) return
  logger.info(
    { group: replica.group, rules: supported },
    'feature version raised; older versions of Myelin can no longer be members of this group'
  )
}

/**
 * On the leader, proposes a higher purge floor. Primaries may delete old events up to this index, because the secondaries have applied them
 * and therefore store them durably. The floor is replicated through the log, so that all primaries delete the same events.
 */
export function proposePurgeFloor(group: Group): void {
  const { replica } = group
  if (replica.failure !== undefined || !replica.isLeader || !replica.isRunning) return
  const floor = appliedBySecondaries(group)
  // Raising the floor appends a configuration entry. Require progress beyond that entry, or each raise would trigger another.
  const hasAdvanced = floor > replica.core.raft.confIndex && floor > (replica.membership.purgeFloor ?? 0)
  if (hasAdvanced) replica.proposeMetadata({ purgeFloor: floor })
}

/** Returns the highest index that every active secondary has applied, or 0 if no secondary is active. */
function appliedBySecondaries({ replica, peers }: Group): Index {
  const available = replica.membership.members.filter(
    ({ id, role }) => role === 'SECONDARY' && peers.isActive(id)
  )
  if (available.length === 0) return 0
  return Math.min(...available.map(({ id }) => peers.reportOf(id)?.applied ?? 0))
}
