import type { Consensus, Fork, LeaderChanges, Member } from '../../consensus/index.js'
import type { PeerConnectivity } from '../../peers/index.js'
import type { NodeServices } from '../metadata/cluster-deps.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import type { NodeInfo } from '../metadata/node-info.js'
import { type ContextRecord, storesEvents } from '../metadata/records.js'
import type { NodeReports } from '../routing/node-reports.js'
import type { GroupReport, IntegrityReport, ProblemReport } from '../rpc/protocol.js'
import { withQuoteApart } from './former-quotes.js'
import type {
  ClusterObservation,
  ContextObservation,
  ForkObservation,
  MemberObservation,
  MemberState
} from './observation.js'

/** The local state from which the cluster facts are collected. */
export interface HealthSources extends Pick<ClusterObservation, 'node' | 'notJoined' | 'http'> {
  readonly nodes: readonly NodeInfo[]
  readonly contexts: readonly ContextRecord[]
  readonly metadata: ClusterMetadata
  readonly reports: NodeReports
  readonly leaderChanges: LeaderChanges
  readonly consensus: Pick<Consensus, 'membershipOf'>
  readonly link: Pick<PeerConnectivity, 'whyUnreachable'>
  readonly cutOff?: NodeServices['cutOff']
}

/** Collects the input for the health report. It makes no remote calls, because the nodes continuously report to each other. */
export function observeCluster(sources: HealthSources): ClusterObservation {
  const { node, notJoined, http, nodes, contexts, metadata, reports } = sources
  const connected = new Set(nodes.filter(({ connected }) => connected).map(({ name }) => name))
  const own = reports.ownReport()
  sources.leaderChanges.retain(contexts.map(({ group }) => group))
  const groupsOf = (name: string) => (name === node ? own : reports.reportOf(name))
  const integrity = new Map(nodes.map(({ name }) => [name, reports.integrityOf(name)]))
  // Listing this node's failures visits every context, so it must not be repeated per context.
  const ownFailures = reports.failingOn(node)
  const failingOn = (name: string) => (name === node ? ownFailures : reports.failingOn(name))
  const indexed = { connected, groupsOf, failingOn, integrity, ...sources }
  return {
    node,
    notJoined,
    split: reports.splitBrain(),
    http,
    nodes: nodes.map(info => ({
      ...info,
      isEmpty: reports.isEmpty(info.name),
      hasMissedRegistration: reports.hasMissedRegistration(info.name),
      notJoined: reports.whyNotJoined(info.name),
      whyUnreachable: info.connected ? undefined : sources.link.whyUnreachable?.(info.name),
      isUnheard: info.connected && reports.isUnheard(info.name),
      failing: failingOn(info.name),
      scrubProblem: integrity.get(info.name)?.scrubProblem,
      hasBackupSchedule: reports.hasBackupSchedule(info.name),
      http: reports.httpOf(info.name),
      problems: reports.problemsOn(info.name).map(problem => withContext(withQuoteApart(problem), metadata))
    })),
    contexts: contexts.map(context => collectContextFacts(context, indexed))
  }
}

/** Names the context of a problem whose component knows only the Raft group. A group that is being removed counts as `_admin`. */
function withContext(problem: ProblemReport, metadata: ClusterMetadata): ProblemReport {
  const group = problem.symptomOf?.group
  if (group === undefined) return problem
  return {
    ...problem,
    context: metadata.contexts.find(other => other.group === group)?.name ?? ADMIN_CONTEXT
  }
}

interface IndexedSources extends HealthSources {
  readonly connected: ReadonlySet<string>
  readonly integrity: ReadonlyMap<string, IntegrityReport | undefined>
  readonly failingOn: NodeReports['failingOn']
  readonly groupsOf: (node: string) => ReadonlyMap<number, GroupReport> | undefined
}

function collectContextFacts(record: ContextRecord, indexed: IndexedSources): ContextObservation {
  const { node: self, metadata, reports, consensus, groupsOf, connected } = indexed
  const desired = metadata.groupOf(record).members
  const leader = findLeader(record.group, indexed)
  const formerLeader = indexed.leaderChanges.observe(record.group, leader ?? undefined)
  const reported = leader === null ? undefined : groupsOf(leader)?.get(record.group)
  // A new leader reports members as unresponsive or lagging until their first responses have arrived.
  const leaderReport =
    reported === undefined || formerLeader === undefined
      ? reported
      : { ...reported, silent: reported.silent?.filter(node => !connected.has(node)), late: undefined }
  const replicas = [...connected].map(node => ({ node, report: groupsOf(node)?.get(record.group) }))
  // A replica that has not received anything yet knows no members.
  const known = [
    leaderReport,
    groupsOf(self)?.get(record.group),
    ...replicas.map(({ report }) => report)
  ].find(report => report?.primaries)
  // Departing and demoted primaries count towards the quorum until the change has taken effect.
  const voters = (consensus.membershipOf(record.group)?.members ?? []).filter(
    ({ role }) => role === 'PRIMARY'
  )
  const departing = voters.filter(({ node }) => !desired.some(member => member.node === node))
  const isVoter = (node: string) =>
    voters.some(voter => voter.node === node) || groupsOf(node)?.get(record.group)?.role === 'PRIMARY'
  const observeState = (member: Pick<Member, 'node' | 'role'>): MemberState => {
    const state = stateOf(member, record, leaderReport, indexed)
    const { member: id, role } = groupsOf(member.node)?.get(record.group) ?? {}
    // A replica that has been promoted votes even before it has learned of that, which may take a leader.
    const canVote = role !== undefined && voters.some(voter => voter.id === id)
    return leader === null && state === 'catchingUp' && canVote ? 'healthy' : state
  }
  const isChanging = record.settled < metadata.groupOf(record).revision
  return {
    context: record.name,
    leader,
    isChangingLeader: formerLeader !== undefined && connected.has(formerLeader),
    leaderElsewhere:
      leader === null && formerLeader === undefined
        ? replicas.map(({ report }) => report?.follows).find(node => node !== undefined && node !== self)
        : undefined,
    blockedBy: leaderReport?.blockedBy,
    primaries: known?.primaries || desired.filter(({ role }) => role === 'PRIMARY').length,
    // Other nodes report only how many primaries there are. During a change, those need not be the desired ones.
    isMembershipUnknown: known === undefined || (isChanging && voters.length === 0),
    backupsNeeded: leaderReport?.backupsNeeded ?? 0,
    gate: leaderReport?.gate?.map(node => observeActiveBackup(node, record, leaderReport, indexed)),
    minActiveBackups:
      leaderReport?.leads === undefined
        ? undefined
        : Math.max(0, ...desired.map(({ node }) => reports.minActiveBackupsOn(node) ?? 0)),
    properties: record.metaData,
    planned: metadata
      .snapshot()
      .planned?.filter(
        one => one.group === record.replicationGroup && one.role !== undefined && !one.isStandIn
      ),
    isChanging,
    lacksOldEvents: leaderReport?.hasDropped === true && !hasCompleteReplica(record.group, indexed),
    appendsNeedOldEvents: leaderReport?.appendsNeedOldEvents,
    deletionSuspended: leaderReport?.deletionSuspended,
    forks: replicas.flatMap(({ node, report }) =>
      report?.fork ? forkFacts(node, report.fork, record.group, indexed) : []
    ),
    differingStates: replicas.flatMap(({ node, report }) =>
      report?.stateDiffersAt === undefined ? [] : [{ node, index: report.stateDiffersAt }]
    ),
    members: [...desired, ...departing].map(member => ({
      node: member.node,
      role: member.role,
      cutOff: indexed.cutOff?.(member.node, record.name),
      isBehind: leaderReport?.behind?.includes(member.node) === true,
      isStuck: groupsOf(member.node)?.get(record.group)?.isStuck === true,
      isDeparting: departing.includes(member),
      isBeingDemoted: member.role !== 'PRIMARY' && isVoter(member.node),
      held: reports.pendingStore(member.node, record.group),
      corrupt: indexed.integrity.get(member.node)?.corrupt.find(({ group }) => group === record.group),
      hasFailed: indexed
        .failingOn(member.node)
        .some(({ context, work }) => work === 'storage' && context === record.name),
      hasStaleJournal: groupsOf(member.node)?.get(record.group)?.hasStaleJournal,
      offloadedBefore: groupsOf(member.node)?.get(record.group)?.droppedBefore,
      state: observeState(member)
    }))
  }
}

/** A member without a log is not told when its leader is gone, so the leader's own report must confirm it. */
function findLeader(group: number, { reports, consensus }: IndexedSources): string | null {
  const leader = reports.leaderOf(group)
  if (leader === undefined) return null
  return consensus.membershipOf(group) !== undefined || reports.claimsToLead(leader, group) ? leader : null
}

/** Observes a member of the commit gate. It need not be a desired member any more, and its node may be leaving the cluster. */
function observeActiveBackup(
  node: string,
  record: ContextRecord,
  leaderReport: GroupReport,
  indexed: IndexedSources
): MemberObservation {
  const member = { node, role: 'ACTIVE_BACKUP' } as const
  // A backup that responds, but is far behind, holds up appends like one that is down.
  if (leaderReport.silent?.includes(node) || leaderReport.late?.includes(node))
    return { ...member, state: 'stopped' }
  const isListed = indexed.nodes.some(({ name }) => name === node)
  const state = isListed ? stateOf(member, record, leaderReport, indexed) : 'healthy'
  // A backup joins the commit gate only once it has caught up, even if the report of its new role has not arrived yet.
  return { ...member, state: state === 'catchingUp' ? 'healthy' : state }
}

/** Marks a reported fork as outdated if the peer's replica has changed. Omits an outdated fork of kind `blockedElection`. */
function forkFacts(
  node: string,
  fork: Fork,
  group: number,
  { nodes, reports, groupsOf }: IndexedSources
): ForkObservation[] {
  const { kind, peer, peerId, peerHead } = fork
  const groups = groupsOf(peer)
  const { member = peerId, term = peerHead.term } = groups?.get(group) ?? {}
  const isPeerRemoved =
    !nodes.some(({ name }) => name === peer) || reports.isEmpty(peer) || groups?.has(group) === false
  // A member's term decreases only if the member is restored from an older copy.
  const isOutdated = isPeerRemoved || member !== peerId || term < peerHead.term
  return isOutdated && kind === 'blockedElection' ? [] : [{ node, ...fork, isOutdated }]
}

/**
 * Returns whether any connected replica has all events, even a replica that is being removed. A node that has not sent a report yet is
 * assumed to have all events.
 */
function hasCompleteReplica(group: number, { connected, groupsOf, reports }: IndexedSources): boolean {
  return [...connected].some(node => {
    const groups = groupsOf(node)
    if (groups === undefined) return !reports.isEmpty(node)
    const replica = groups.get(group)
    return replica?.role !== undefined && !replica.hasDropped
  })
}

/** Determines a member's state. The leader's report is the best evidence of whether the member is responding. */
function stateOf(
  { node, role }: Pick<Member, 'node' | 'role'>,
  record: ContextRecord,
  leaderReport: GroupReport | undefined,
  { node: self, metadata, reports, connected, groupsOf }: IndexedSources
): MemberState {
  const isConnected = connected.has(node)
  if (reports.isEmpty(node)) return 'empty'
  if (!storesEvents(role)) return isConnected ? 'healthy' : 'unreachable'
  if (leaderReport?.silent?.includes(node)) return isConnected ? 'stopped' : 'unreachable'
  const isSettled = record.settled >= metadata.groupOf(record).revision
  if (!isConnected) {
    // If another node is the leader and does not report the member as unresponsive, only the connection to this node is down.
    const isReachableByLeader = leaderReport !== undefined && !groupsOf(self)?.get(record.group)?.leads
    return !isReachableByLeader ? 'unreachable' : isSettled ? 'healthy' : 'catchingUp'
  }
  if (reports.isFull(node)) return 'diskFull'
  const groups = groupsOf(node)
  const replica = groups?.get(record.group)
  if (replica?.isStuck) return 'stopped'
  const isBeingDemoted =
    !isSettled && role !== 'PRIMARY' && (replica?.role === 'PRIMARY' || replica?.role === 'ACTIVE_BACKUP')
  // A node that has only just connected has not sent a report yet.
  if (groups !== undefined && replica?.role !== role && !isBeingDemoted)
    return isSettled ? 'stopped' : 'catchingUp'
  return leaderReport?.late?.includes(node) ? 'lagging' : 'healthy'
}
