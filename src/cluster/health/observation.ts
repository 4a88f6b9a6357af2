import type { Fork } from '../../consensus/index.js'
import type { CutOff } from '../../messaging/index.js'
import type { NodeInfo } from '../metadata/node-info.js'
import type { PlannedRole } from '../metadata/records.js'
import type {
  Blocker,
  ContextFailure,
  CorruptionReport,
  HttpEndpoint,
  ProblemReport,
  SplitBrainReport,
  UnverifiedStore
} from '../rpc/protocol.js'

/** One node's view of its cluster. This is the only input to the health report. */
export interface ClusterObservation {
  /** The name of the observing node. */
  readonly node: string
  /** Why this node has not joined its cluster yet, if it is configured to join automatically. */
  readonly notJoined?: string | undefined
  readonly split?: SplitBrainObservation | undefined
  readonly nodes: readonly NodeObservation[]
  readonly contexts: readonly ContextObservation[]
  readonly http?: HttpEndpoint | undefined
}

/** A split brain, as detected by the observing node or reported to it. */
export interface SplitBrainObservation extends SplitBrainReport {
  readonly detectedBy: string
}

export interface NodeObservation extends NodeInfo {
  /** Whether the node has lost its data: it is running, but reports that it is not in a cluster. */
  readonly isEmpty: boolean
  /** Whether an empty node has lost no data, but never received the response to its registration. */
  readonly hasMissedRegistration?: boolean
  /** Why such a node has not joined again, if it is trying to. */
  readonly notJoined?: string | undefined
  /** What happened when the observing node last dialled it, if it is not connected. */
  readonly whyUnreachable?: string | undefined
  /** Whether it accepts the observing node's connections, but has not connected in return. */
  readonly isUnheard?: boolean
  readonly failing?: readonly ContextFailure[]
  /** Why the node's scrub is failing or overdue. */
  readonly scrubProblem?: string | undefined
  /** Absent if the node is not connected. */
  readonly hasBackupSchedule?: boolean | undefined
  readonly http?: HttpEndpoint | undefined
  /** The problems of the node's health components. */
  readonly problems?: readonly ProblemReport[]
}

export interface ContextObservation {
  readonly context: string
  /** The name of the leader's node, or null if there is no leader. */
  readonly leader: string | null
  /** Whether the leader changed a moment ago although the former leader is still running, as in a leadership transfer. */
  readonly isChangingLeader?: boolean
  /** The leader that a connected node hears from, if the observing node has known none for longer than an election takes. */
  readonly leaderElsewhere?: string | undefined
  /** The members because of which the leader commits nothing, if that is so. */
  readonly blockedBy?: readonly Blocker[] | undefined
  /** The number of primaries among the actual members. */
  readonly primaries: number
  /** Set if this node cannot tell who the actual primaries are, so that `members` has only the desired ones. */
  readonly isMembershipUnknown?: boolean
  /** The number of active backups that must acknowledge every append. */
  readonly backupsNeeded: number
  /** The actual active backups, which may differ from the desired ones. Absent until the leader has reported. */
  readonly gate?: readonly MemberObservation[] | undefined
  /** The highest `min-active-backups` among the members' nodes. Absent until the leader has reported. */
  readonly minActiveBackups?: number | undefined
  readonly properties?: Readonly<Record<string, string>>
  /** The roles that the cluster template or a restore has planned for nodes that have never joined. */
  readonly planned?: readonly PlannedRole[] | undefined
  /** Whether a membership change is pending. */
  readonly isChanging?: boolean
  /** Whether every reachable replica is missing some offloaded events. */
  readonly lacksOldEvents?: boolean
  /** Whether the leader needs offloaded events to check some appends. */
  readonly appendsNeedOldEvents?: boolean | undefined
  /** Why deletion by age is suspended, and what to do about it. */
  readonly deletionSuspended?: string | undefined
  /** The desired members, plus the primaries that are still being removed. */
  readonly members: readonly MemberObservation[]
  /** The forks reported by any node, including nodes that only replicate `_admin`. */
  readonly forks?: readonly ForkObservation[]
  /** The replicas whose applied state differs from the leader's, each with the log index at which the divergence was detected. */
  readonly differingStates?: readonly { readonly node: string; readonly index: number }[]
}

/** A fork in a context's history, as reported by `node`. */
export interface ForkObservation extends Fork {
  readonly node: string
  /** Whether the fork may no longer exist, because the peer has since been removed, wiped or restored. */
  readonly isOutdated: boolean
}

export interface MemberObservation {
  readonly node: string
  readonly role: string
  readonly state: MemberState
  readonly cutOff?: CutOff | undefined
  /** Whether the member must catch up before it can acknowledge an append, even if it does not count as lagging yet. */
  readonly isBehind?: boolean
  /** Whether its replica makes no progress. A member whose disk is only nearly full still acknowledges appends. */
  readonly isStuck?: boolean
  /** Set for a primary that is still being removed. */
  readonly isDeparting?: boolean
  /** Set for a member that is still a primary, although it is to have another role. */
  readonly isBeingDemoted?: boolean
  readonly held?: UnverifiedStore | undefined
  readonly corrupt?: CorruptionReport | undefined
  /** Whether an I/O error has stopped the replica. */
  readonly hasFailed?: boolean
  /** Whether the replica has stopped because its journal is older than its events. It can rejoin once the journal is moved away. */
  readonly hasStaleJournal?: boolean | undefined
  /** The offload watermark. Events before this token may have been moved from this member to a SECONDARY. */
  readonly offloadedBefore?: number | undefined
}

export type MemberState =
  /** The member is participating normally. */
  | 'healthy'
  /** The member is participating, but is far behind the leader. */
  | 'lagging'
  /** The member rejects writes because its disk is full. */
  | 'diskFull'
  /** The node is connected, but its replica is not following the leader. */
  | 'stopped'
  /** The member is still receiving the events, so its role is not in effect yet. */
  | 'catchingUp'
  /** The node is running without its data. */
  | 'empty'
  /** The node is unreachable. */
  | 'unreachable'
