import { ADMIN_CONTEXT } from '../metadata/names.js'
import { isBackupRole } from '../metadata/records.js'
import type { ContextFailure } from '../rpc/protocol.js'
import { countIntactReplicas } from './corruption.js'
import type { FindingKind } from './finding-kinds.js'
import { findForkSides } from './fork-sides.js'
import type { ClusterObservation, ContextObservation, MemberObservation, MemberState } from './observation.js'
import { findLapses, type Lapse } from './protections.js'
import type { Finding } from './report.js'

/** A single problem in one context or on one node. Problems with the same cause are merged into a finding. */
export interface HealthProblem {
  readonly kind: FindingKind
  readonly severity: Finding['severity']
  readonly context?: string
  readonly nodes: readonly string[]
  /** Whether the context is still available, but would not survive one more node failure. */
  readonly isAtRisk?: boolean
  /** Distinguishes problems that need different texts, so that they are never merged into one finding. */
  readonly variant?: string
  /** Set if the problem is a protection that is not in force. It is never the cause or the consequence of another problem. */
  readonly lapse?: Lapse
}

const KINDS: Partial<Record<MemberState, FindingKind>> = {
  lagging: 'copyLate',
  diskFull: 'disksFull',
  stopped: 'replicaUnhealthy',
  catchingUp: 'copyIncomplete',
  empty: 'nodeEmpty',
  unreachable: 'nodeSilent'
}

/** Returns all problems in the cluster. For a context that lacks a quorum or a backup, only the root cause is reported. */
export function findProblems(facts: ClusterObservation): HealthProblem[] {
  const { node, notJoined, split, nodes, contexts } = facts
  if (notJoined !== undefined) return [{ kind: 'notJoined', severity: 'broken', nodes: [node] }]
  const missing = nodes.filter(({ connected }) => !connected)
  const unheard = nodes.filter(({ isUnheard }) => isUnheard).map(({ name }) => name)
  return [
    ...(split ? [{ kind: 'splitCluster', severity: 'broken', nodes: split.disputedNodes } as const] : []),
    ...nodes.flatMap(({ name, failing = [] }) =>
      failing.flatMap(({ context, work }) => {
        const kind = kindOfFailure(work)
        if (kind === 'storageFailed') return storageFailure(name, context, contexts)
        return kind === undefined ? [] : { ...degraded(kind, name), context }
      })
    ),
    ...missing.map(({ name, isEmpty }) => degraded(isEmpty ? 'nodeEmpty' : 'nodeSilent', name)),
    // The reason may name any context, so only those who see `_admin` get it.
    ...nodes
      .filter(other => other.notJoined !== undefined)
      .map(({ name }) => ({ ...degraded('notJoined', name), context: ADMIN_CONTEXT })),
    ...contexts.flatMap(corruptionIn),
    ...contexts.flatMap(context => withCutOffNodes(node, unheard, context, withHistoryProblems(context))),
    ...nodes.filter(({ scrubProblem }) => scrubProblem).map(({ name }) => degraded('scrubFailing', name)),
    ...nodes
      .filter(({ role }) => isBackupRole(role))
      .flatMap(({ name }) => contextsLackingOn(name, contexts)),
    ...contexts.flatMap(missingOldEvents),
    ...contexts.flatMap(suspendedDeletion),
    ...findLapses(facts).map(lapseProblem)
  ]
}

/** Returns the kind of the finding that reports a node's failure at this work, if there is one. */
export function kindOfFailure(work: ContextFailure['work']): FindingKind | undefined {
  if (work === 'storage') return 'storageFailed'
  if (work === 'quarantine') return 'dataQuarantined'
  if (work === 'unclaimed') return 'dataUnclaimed'
  // An `open` failure needs no finding of its own: the finding about the member's state already includes the reason.
  return work === 'open' ? undefined : 'changeFailing'
}

function lapseProblem(lapse: Lapse): HealthProblem {
  const { kind, context, title, meaning, remedy } = lapse
  return { kind, severity: 'degraded', context, nodes: [], variant: title + meaning + remedy, lapse }
}

/** Reports the contexts that a backup-only node could not recover, because it is not a member that stores events. */
function contextsLackingOn(node: string, contexts: readonly ContextObservation[]): HealthProblem[] {
  return contexts.flatMap(({ context, members }) => {
    if (context === ADMIN_CONTEXT) return []
    const isMember = members.some(other => other.node === node && other.role !== 'MESSAGING_ONLY')
    return isMember ? [] : [{ ...degraded('backupLacksContext', node), context }]
  })
}

function storageFailure(
  node: string,
  context: string,
  contexts: readonly ContextObservation[]
): HealthProblem {
  const facts = contexts.find(other => other.context === context)
  const severity = facts !== undefined && awaitsClosedReplicas(facts) ? 'broken' : 'degraded'
  return { kind: 'storageFailed', severity, context, nodes: [node] }
}

function suspendedDeletion({ context, leader, deletionSuspended }: ContextObservation): HealthProblem[] {
  return deletionSuspended !== undefined && leader !== null
    ? [{ ...degraded('deletionSuspended', leader), context }]
    : []
}

function corruptionIn(facts: ContextObservation): HealthProblem[] {
  const { context } = facts
  const count = countIntactReplicas(facts)
  if (count === undefined) return []
  const { nodes, intact } = count
  if (intact === 0) return [{ kind: 'eventsUnreadable', severity: 'broken', context, nodes }]
  return [
    { kind: 'corruptEvents', severity: awaitsClosedReplicas(facts) ? 'broken' : 'degraded', context, nodes }
  ]
}

/**
 * Returns whether the context lacks a quorum only because replicas are closed by corruption or an I/O error. Those replicas reopen
 * automatically, so quorum-loss recovery must not be recommended.
 */
function awaitsClosedReplicas(facts: ContextObservation): boolean {
  const repaired = facts.members.map(
    (member): MemberObservation => (isClosed(member) ? { ...member, state: 'healthy' } : member)
  )
  return hasLostQuorum(facts) && !hasLostQuorum({ ...facts, members: repaired })
}

/** Returns a context's problems, including forks. A forked node's other problems are omitted, because their remedies would not help. */
function withHistoryProblems(facts: ContextObservation): HealthProblem[] {
  const { context, forks = [], differingStates = [] } = facts
  const broken = (kind: FindingKind, node: string): HealthProblem => ({
    kind,
    severity: 'broken',
    context,
    nodes: [node]
  })
  return [
    ...forkIn(facts),
    ...forks.filter(({ kind }) => kind === 'rolledBack').map(({ node }) => broken('replicaRolledBack', node)),
    ...differingStates.map(({ node }) => broken('stateDiffers', node)),
    ...problemsIn(facts).filter(({ nodes }) => !forks.some(({ node }) => nodes.includes(node)))
  ]
}

/**
 * Adds the members that are cut off from a leader that is known to exist, in place of the problems that this causes. Such a member is
 * `broken` while it has clients, and in its own report. The observing node is also cut off if it cannot hear the `unheard` nodes that
 * would elect a leader, because it then knows nothing of an election.
 */
function withCutOffNodes(
  self: string,
  unheard: readonly string[],
  facts: ContextObservation,
  problems: HealthProblem[]
): HealthProblem[] {
  const { context, leader, members } = facts
  const found = members.flatMap(({ node, cutOff }): HealthProblem[] => {
    if (cutOff === undefined || (leader === null && !cutOff.isCertain)) return []
    const severity = node === self || cutOff.clients > 0 ? 'broken' : 'degraded'
    return [{ kind: 'nodeCutOff', severity, context, nodes: [node] }]
  })
  const isCutOff = (node: string) => found.some(({ nodes }) => nodes.includes(node))
  const voters = problems.find(({ kind }) => kind === 'noLeader')?.nodes
  const isDeaf =
    voters !== undefined &&
    voters.filter(node => !unheard.includes(node)).length < quorumSize(facts.primaries)
  if (!isCutOff(self) && (isDeaf || facts.leaderElsewhere !== undefined))
    found.push({ kind: 'nodeCutOff', severity: 'broken', context, nodes: [self] })
  const isSymptom = ({ kind, nodes }: HealthProblem) =>
    kind === 'noLeader' || kind === 'noMajority'
      ? isCutOff(self)
      : (kind === 'replicaUnhealthy' || kind === 'copyLate') && nodes.every(isCutOff)
  return [...found, ...problems.filter(problem => !isSymptom(problem))]
}

/** Returns a single problem for all members that report the fork. If each member had its own advice, an operator might wipe a majority. */
function forkIn(facts: ContextObservation): HealthProblem[] {
  const sides = findForkSides(facts)
  if (sides === undefined) return []
  const { context } = facts
  const nodes = sides.forks.map(({ node }) => node)
  const variant = JSON.stringify([sides.outdated, sides.own, sides.other])
  return [{ kind: 'historyForked', severity: 'broken', context, nodes, variant }]
}

/** Returns whether the context currently cannot accept writes. */
export function areWritesBlocked(facts: ContextObservation): boolean {
  return findOutage(facts) !== undefined || facts.blockedBy !== undefined
}

/**
 * Reports offloaded events that are missing on all reachable replicas. An unreachable SECONDARY gets its own finding instead, unless appends
 * fail without it.
 */
function missingOldEvents(facts: ContextObservation): HealthProblem[] {
  const { context, leader, members, lacksOldEvents, appendsNeedOldEvents } = facts
  if (!lacksOldEvents || leader === null) return []
  const problem = { ...degraded('oldEventsMissing', leader), context }
  if (appendsNeedOldEvents) return [{ ...problem, variant: 'appends fail' }]
  const isAway = members.some(({ role, state }) => role === 'SECONDARY' && state === 'unreachable')
  return isAway ? [] : [problem]
}

/**
 * Returns whether a finding is about corrupt events. Corruption findings list specific tokens, so they are never merged across contexts or
 * hidden by other findings.
 */
export function isCorruption(kind: FindingKind): boolean {
  return kind === 'corruptEvents' || kind === 'eventsUnreadable'
}

/** Returns whether the context has too few working primaries to elect a leader. */
export function hasLostQuorum(facts: ContextObservation): boolean {
  const kind = findOutage(facts)?.kind
  return kind === 'noMajority' || kind === 'copiesLost'
}

function problemsIn(facts: ContextObservation): HealthProblem[] {
  const { context, members, primaries } = facts
  if (awaitsClosedReplicas(facts)) return []
  const outage = findOutage(facts)
  if (outage !== undefined) return [{ severity: 'broken', context, ...outage }]
  const spare = members.filter(isPrimary).filter(canAcknowledge).length - quorumSize(primaries)
  const isInGate = (node: string) => facts.gate?.some(member => member.node === node) ?? true
  const ofMembers = members.flatMap(member => {
    const { node, role, state } = member
    if (isClosed(member)) return []
    if (member.held !== undefined) return [{ ...degraded('storeHeld', node), context }]
    const kind = KINDS[state]
    const isAtRisk = (isPrimary(member) && spare <= 0) || (role === 'ACTIVE_BACKUP' && isInGate(node))
    return kind === undefined ? [] : [{ context, isAtRisk, ...degraded(kind, node) }]
  })
  if (facts.blockedBy === undefined) return ofMembers
  const nodes = facts.blockedBy.map(({ node }) => node)
  const variant = JSON.stringify(facts.blockedBy)
  return [{ kind: 'commitsBlocked', severity: 'broken', context, nodes, variant }, ...ofMembers]
}

/** Returns why the context cannot accept writes, or undefined if it can. */
function findOutage(facts: ContextObservation): Pick<HealthProblem, 'kind' | 'nodes'> | undefined {
  const { leader, members, primaries, backupsNeeded } = facts
  const quorum = quorumSize(primaries)
  const all = members.filter(member => isPrimary(member) || member.isBeingDemoted)
  const full = all.filter(({ state }) => state === 'diskFull')
  if (leader === null) {
    const first = members.filter(({ held }) => held?.isFirst)
    if (first.length > 0) return { kind: 'storeHeld', nodes: namesOf(first) }
    const running = all.filter(isRunning)
    if (running.length >= quorum)
      return facts.isChangingLeader ? undefined : { kind: 'noLeader', nodes: namesOf(running) }
    if (running.length + full.length >= quorum) return { kind: 'disksFull', nodes: namesOf(full) }
    const isLost = ({ state }: MemberObservation) => state === 'empty' || state === 'catchingUp'
    const lost = all.filter(isLost)
    const others = all.filter(member => !isRunning(member) && !isLost(member))
    if (running.length + others.length >= quorum) return { kind: 'noMajority', nodes: namesOf(others) }
    // The remedy for lost copies discards data, so it must not rest on a guess about who the primaries are.
    const replicas = members.filter(({ role }) => role !== 'MESSAGING_ONLY')
    const away = replicas.filter(({ state }) => state === 'unreachable')
    const isStarting = (member: MemberObservation) => member.state === 'catchingUp' && !lost.includes(member)
    const isGuess = facts.isMembershipUnknown
      ? away.length > 0 || replicas.some(isRunning) || replicas.some(isStarting)
      : all.length < primaries
    if (!isGuess) return { kind: 'copiesLost', nodes: namesOf(lost) }
    return away.length > 0
      ? { kind: 'noMajority', nodes: namesOf(away) }
      : { kind: 'noLeader', nodes: namesOf(replicas) }
  }
  // A leader with a nearly full disk refuses appends, and stays unless the others form a quorum. A follower goes on until it is stuck.
  const isRefusing = full.some(({ node }) => node === leader) && all.filter(canAcknowledge).length < quorum
  if (isRefusing || primaries - full.filter(({ isStuck }) => isStuck).length < quorum)
    return { kind: 'disksFull', nodes: namesOf(full) }
  const backups = facts.gate ?? members.filter(({ role }) => role === 'ACTIVE_BACKUP')
  const missing = backups.filter(member => !isRunning(member))
  if (missing.length === 0 || backups.length - missing.length >= backupsNeeded) return undefined
  return { kind: 'backupMissing', nodes: namesOf(missing) }
}

function degraded(kind: FindingKind, node: string): HealthProblem {
  return { kind, severity: 'degraded', nodes: [node] }
}

export function quorumSize(primaries: number): number {
  return Math.floor(primaries / 2) + 1
}

function isClosed({ corrupt, hasFailed }: MemberObservation): boolean {
  return corrupt?.isClosed === true || hasFailed === true
}

function isPrimary({ role }: MemberObservation): boolean {
  return role === 'PRIMARY'
}

/** Returns whether a member could acknowledge an append now, and so take the place of one that fails. */
export function canAcknowledge({ state, isBehind }: MemberObservation): boolean {
  return state === 'healthy' && !isBehind
}

/** Returns whether a member follows the log. */
function isRunning({ state }: MemberObservation): boolean {
  return state === 'healthy' || state === 'lagging'
}

function namesOf(members: readonly MemberObservation[]): string[] {
  return members.map(({ node }) => node)
}
