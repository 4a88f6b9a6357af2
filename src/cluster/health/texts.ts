import { formatList } from '../../kernel/index.js'
import { REJOIN_ADVICE } from '../../storage/index.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import type { Blocker, ContextFailure } from '../rpc/protocol.js'
import { type Advice, advise, onlyIf, step } from './advice.js'
import { describeCorruption } from './corruption.js'
import { describeFork, describeRollback, describeStateDivergence } from './history-texts.js'
import type { ClusterObservation, ContextObservation, NodeObservation } from './observation.js'
import { describeAttempts, describeCutOff, describePossibleCutOff, describeRisk } from './partition-texts.js'
import {
  type FindingDraft,
  type FindingText,
  findContexts,
  findNode,
  formatAdminCommand,
  formatBlockedOperations,
  formatCommand,
  formatRegisterNodeCommand,
  outageTitle,
  withVerification
} from './phrases.js'
import { hasLostQuorum, isCorruption, kindOfFailure } from './problems.js'

const LOST_NODES = 'see docs/how-to/handle-node-failures.md'
const QUORUM_LOSS = 'see docs/how-to/recover-from-quorum-loss.md'

/** Returns the title, meaning and remedy of a finding. Every remedy has a command: one that fixes the problem, or that verifies the fix. */
export function describeFinding(subject: FindingDraft, facts: ClusterObservation): FindingText {
  const text = describeByKind(subject, facts)
  return /myelin [a-z-]+ .*-S /.test(String(text.remedy))
    ? text
    : { ...text, remedy: withVerification(text.remedy, facts) }
}

function describeByKind(subject: FindingDraft, facts: ClusterObservation): FindingText {
  if (subject.kind === 'notJoined') return describeNotJoined(subject.nodes[0]!, facts)
  if (subject.kind === 'splitCluster') return describeSplitBrain(facts)
  if (subject.kind === 'changeFailing') return describeFailingWork(subject, facts)
  if (subject.kind === 'storageFailed') return describeStorageFailure(subject, facts)
  if (isCorruption(subject.kind)) return describeCorruption(subject.contexts[0]!, facts)
  if (subject.kind === 'scrubFailing') {
    const { name, scrubProblem } = findNode(subject.nodes[0], facts)!
    return {
      title: `The scrub on ${name} is failing or overdue`,
      meaning: `Corruption on ${name} may go undetected: ${scrubProblem}`,
      remedy: advise`Check the disks of ${name}, and see docs/how-to/repair-corruption.md. To scrub now: ${formatCommand(['scrub'], name, facts)}`
    }
  }
  if (subject.kind === 'dataQuarantined') return describeQuarantinedData(subject, facts)
  if (subject.kind === 'dataUnclaimed') return describeUnclaimedData(subject, facts)
  if (subject.kind === 'historyForked') return describeFork(subject, facts)
  if (subject.kind === 'replicaRolledBack') return describeRollback(subject, facts)
  if (subject.kind === 'stateDiffers') return describeStateDivergence(subject, facts)
  if (subject.kind === 'backupLacksContext') return describeLackingContexts(subject, facts)
  if (subject.kind === 'nodeCutOff') return describeCutOff(subject, facts)
  if (subject.kind === 'storeHeld') return describePendingStore(subject, facts)
  return subject.severity === 'broken' ? describeOutage(subject, facts) : describeDegradation(subject, facts)
}

function describeNotJoined(node: string, facts: ClusterObservation): FindingText {
  const reason = (node === facts.node ? facts.notJoined : findNode(node, facts)!.notJoined)!
  // The reason is also a log message, so its commands have no URL.
  const addressed = reason.replace(
    /"myelin (init-cluster|continue-alone)"/g,
    (_, name: string) => `"${formatCommand([name], node, facts)}"`
  )
  return {
    title: `${node} has not joined its cluster yet`,
    meaning: `It does not accept clients. Reason: ${addressed}`,
    remedy: 'Fix the cause'
  }
}

function describeSplitBrain(facts: ClusterObservation): FindingText {
  const { detectedBy: node, otherClusterNodes, disputedNodes, suspendedCluster } = facts.split!
  const others = otherClusterNodes.length > 0 ? formatList(otherClusterNodes) : 'other nodes'
  const effect =
    suspendedCluster === undefined
      ? 'Applications may be appending events to both clusters, and the two histories can never be merged'
      : `${node} rejects appends until you decide which cluster to keep`
  const resume =
    suspendedCluster === undefined
      ? ''
      : `, and restart ${node} once with myelin.cluster.continue-alone=${suspendedCluster}`
  // A node of the second cluster does not know the URLs of the original one.
  const keepBoth = disputedNodes.includes(node)
    ? `remove ${node} from the original cluster with the command that the status shows there${resume}`
    : advise`remove ${disputedNodes[0]} from this one, and then check its own status for further steps: ${formatAdminCommand(['unregister-node', '-n', disputedNodes[0]!], facts)}`
  return {
    title: `Split brain: ${node} and ${others} are in different clusters`,
    meaning: `One cluster lists ${formatList(disputedNodes)} as ${disputedNodes.length === 1 ? 'a member' : 'members'}, although ${disputedNodes.length === 1 ? 'it belongs' : 'they belong'} to the other. ${effect}`,
    remedy: advise`Stop ${formatList(disputedNodes)}, move the data directories aside, and restart with empty directories to rejoin the cluster. Keep the old directories, because they hold the events of the second cluster. To keep both clusters instead, ${onlyIf('chosen', keepBoth)}`
  }
}

/** Returns the failures that a finding reports. */
function failuresOf({ kind, contexts, nodes }: FindingDraft, facts: ClusterObservation): ContextFailure[] {
  const { failing = [] } = findNode(nodes[0], facts)!
  return failing.filter(({ context, work }) => kindOfFailure(work) === kind && contexts.includes(context))
}

const FAILING_WORK: Readonly<Record<string, string>> & { readonly replica: string } = {
  replica: 'a replica change',
  members: 'a membership change',
  retention: 'retention',
  transformation: 'a transformation'
}

/** Describes a `changeFailing` finding. Shows only the first reason for each kind of work, because the failures usually share a cause. */
function describeFailingWork(subject: FindingDraft, facts: ClusterObservation): FindingText {
  const { contexts, nodes } = subject
  const firsts = failuresOf(subject, facts).filter(
    ({ work }, i, all) => all.findIndex(other => other.work === work) === i
  )
  const works = firsts.map(({ work }) => FAILING_WORK[work ?? 'replica'] ?? FAILING_WORK.replica)
  const quarantine = firsts.some(({ reason }) => reason.includes('myelin quarantine'))
    ? advise`. To list its quarantine: ${formatCommand(['quarantine', 'list'], nodes[0], facts)}`
    : ''
  const remedies = new Set(firsts.map(({ remedy }) => remedy ?? `Fix the cause on ${nodes[0]}`))
  return {
    title: `${nodes[0]} cannot complete ${formatList(works)} in ${formatList([...new Set(contexts)])}`,
    meaning: `${firsts.map(({ context, reason }) => `Context ${context}: ${reason}. `).join('')}Other contexts are not affected`,
    remedy: advise`${step([...remedies].join('. '), ...failuresOf(subject, facts).map(({ remedyAction }) => remedyAction))}. The node keeps retrying${quarantine}`
  }
}

/** Describes a `dataQuarantined` finding. */
function describeQuarantinedData(subject: FindingDraft, facts: ClusterObservation): FindingText {
  const [node] = subject.nodes
  const reasons = failuresOf(subject, facts).map(({ reason }) => reason)
  return {
    title: `${node} keeps a quarantined copy of ${formatList([...new Set(subject.contexts)])}`,
    meaning: `On ${node}, ${reasons.join('; ')}. Such a copy is not erased until you decide with "myelin quarantine"`,
    remedy: advise`Export the events that no member has, or restore the entry as a new context, unless they are meant to be erased. Then purge it (see docs/how-to/manage-the-quarantine.md). To see which events those are: ${formatCommand(['quarantine', 'list'], node, facts)}`
  }
}

/** Describes a `dataUnclaimed` finding. */
function describeUnclaimedData(subject: FindingDraft, facts: ClusterObservation): FindingText {
  const [node] = subject.nodes
  const reasons = failuresOf(subject, facts).map(({ reason }) => reason)
  return {
    title: `${node} has events of ${formatList([...new Set(subject.contexts)])} that the cluster does not know`,
    meaning: `In the event storage of ${node}, ${reasons.join('; ')}. The cluster's configuration is older than these files, so they may be the only copy of their events`,
    remedy: step(
      `Recover the events (see docs/how-to/recover-a-data-directory.md). Otherwise stop ${node}, move each directory out of the event storage and keep it, and start the node again`,
      ...failuresOf(subject, facts).map(({ remedyAction }) => remedyAction)
    )
  }
}

/** Describes a `storageFailed` finding. Only the first reason is shown, because the contexts usually share a volume. */
function describeStorageFailure(subject: FindingDraft, facts: ClusterObservation): FindingText {
  const { contexts, severity } = subject
  const [node] = subject.nodes
  const { reason } = failuresOf(subject, facts)[0]!
  const effect =
    severity === 'broken'
      ? `Until the storage is available again, ${formatBlockedOperations(contexts)} are blocked`
      : 'The replica has stopped and does not count towards the quorum'
  return {
    title: `The event storage of ${formatList(contexts)} has failed on ${node}`,
    meaning: `${reason}. ${effect}. Other contexts are not affected`,
    remedy: `Repair or remount the volume on ${node}, and keep the node's journal, which holds the newest events. The replica then resumes automatically. If the files are lost, see docs/how-to/handle-a-failing-volume.md`
  }
}

function describeLackingContexts({ contexts, nodes }: FindingDraft, facts: ClusterObservation): FindingText {
  const { name, role } = findNode(nodes[0], facts)!
  const clear = formatAdminCommand(['set-node-role', '-n', name, '-r', 'PRIMARY', '--future-only'], facts)
  const add = formatAdminCommand(['add-node-to-context', '-c', contexts[0]!, '-n', name, '-r', role!], facts)
  return {
    title: `The backup node ${name} has no replica of ${formatList(contexts)}`,
    meaning: `If the primaries are lost, those events cannot be recovered from ${name}`,
    remedy: advise`If ${name} is meant to store only some contexts, clear its role with "${onlyIf('chosen', clear)}". Otherwise add it to ${contexts.length === 1 ? 'the context' : 'each context, starting with this one'}: ${add}`
  }
}

function describePendingStore(
  { contexts, nodes, severity }: FindingDraft,
  facts: ClusterObservation
): FindingText {
  const stores = findContexts(contexts, facts).flatMap(
    ({ members }) => members.find(({ node }) => node === nodes[0])?.held ?? []
  )
  const { reason, remedy, remedyAction } = stores.find(store => store.remedy !== undefined) ?? stores[0]!
  const effect =
    severity === 'broken'
      ? `${formatBlockedOperations(contexts)} are blocked`
      : 'the node does not count towards the quorum'
  return {
    title: `${nodes[0]} ${remedy ? 'has rejected' : 'is verifying'} its preserved event store of ${formatList(contexts)}`,
    meaning: `${reason}. The files are unchanged, and ${effect}`,
    remedy: step(remedy ?? 'Wait for the verification to finish', remedyAction)
  }
}

function describeOutage(subject: FindingDraft, facts: ClusterObservation): FindingText {
  const { kind, contexts } = subject
  const stores = contexts.filter(name => name !== ADMIN_CONTEXT)
  const title = outageTitle(contexts)
  const isAlsoAdmin = stores.length > 0 && stores.length < contexts.length
  const also = isAlsoAdmin ? '. Changes to nodes, contexts and users are also blocked' : ''
  const { why, remedy } = kind === 'copiesLost' ? lostReplicas(subject, facts) : outageCause(subject, facts)
  const attempts = describeAttempts(subject.nodes, facts)
  const doubt = kind === 'noMajority' ? describePossibleCutOff(contexts, facts) : ''
  return { title, meaning: `${why}${attempts}${also}${doubt}`, remedy }
}

function lostReplicas({ contexts, nodes }: FindingDraft, facts: ClusterObservation) {
  const unfinished = nodes.find(node => findNode(node, facts)?.hasMissedRegistration)
  if (unfinished !== undefined)
    return {
      why: `${unfinished} has been registered, but has not learned of that. No data is lost`,
      remedy: advise`Register it again. Run this in its working directory, without MYELIN_TOKEN: ${formatRegisterNodeCommand(unfinished, facts.node, facts)}`
    }
  const members = findContexts(contexts, facts).flatMap(({ members }) => members)
  const replicas = members.filter(
    ({ node, role, state }) => !nodes.includes(node) && role !== 'MESSAGING_ONLY' && state !== 'empty'
  )
  const holders = [...new Set(replicas.map(({ node }) => node))]
  const lost = `${formatList(nodes)} ${nodes.length === 1 ? 'has' : 'have'} no complete replica`
  if (holders.length === 0)
    return {
      why: `${lost}, and no other node has one`,
      remedy: `Keep any remaining data on ${formatList(nodes)}. Then either restore the directories from a backup (excluding the journal), or ${LOST_NODES}`
    }
  const isOne = holders.length === 1
  const remaining = isOne
    ? `The only remaining replica, on ${holders[0]}, does`
    : `The remaining replicas, on ${formatList(holders)}, do`
  return {
    why: `${lost}. ${remaining} not form a quorum. Without a leader the other replicas cannot be rebuilt, so waiting will not help`,
    remedy: advise`Keep all data, and recover from the quorum loss on ${isOne ? holders[0] : 'the node with the most events'} ${recoveryCommand(contexts, facts)}`
  }
}

/** Returns the command for quorum-loss recovery, which targets a node that still has a replica. The command must end the remedy text. */
function recoveryCommand(contexts: readonly string[], facts: ClusterObservation): Advice {
  // A single context can be recovered only while `_admin` has a quorum.
  const admin = facts.contexts.find(({ context }) => context === ADMIN_CONTEXT)
  const isAdminLost = admin !== undefined && hasLostQuorum(admin)
  const continued = facts.contexts.filter(({ context }) => isAdminLost || context === contexts[0])
  const node = bestSurvivor(continued, facts, isAdminLost)
  const args = ['continue-alone', ...(isAdminLost ? [] : ['-c', contexts[0]!])]
  const each = isAdminLost || contexts.length === 1 ? '' : ', one context at a time'
  return advise`(${QUORUM_LOSS})${each}: ${formatCommand(args, node?.name ?? facts.node, facts)}`
}

/**
 * Returns the node with the most healthy replicas of these contexts. `_admin` only breaks ties, because every node has the metadata. A
 * corrupt replica counts as half. So does one that has offloaded events, which would become unreachable once the other nodes have left.
 */
function bestSurvivor(
  contexts: readonly ContextObservation[],
  facts: ClusterObservation,
  othersLeave: boolean
): NodeObservation | undefined {
  const scores = new Map<string, number>()
  for (const { context, members } of contexts)
    for (const { node, role, state, offloadedBefore, corrupt } of members) {
      if (role === 'MESSAGING_ONLY' || state !== 'healthy') continue
      const lacksEvents = corrupt !== undefined || (othersLeave && offloadedBefore !== undefined)
      const score = context === ADMIN_CONTEXT ? 1 : lacksEvents ? 2 : 4
      scores.set(node, (scores.get(node) ?? 0) + score)
    }
  const [best] = [...scores].sort(([, a], [, b]) => b - a)
  return findNode(best?.[0], facts)
}

const BLOCKER_CAUSES: Readonly<Record<Blocker['cause'], string>> = {
  silent: 'does not respond',
  transfer: 'must first receive a state transfer',
  stuck: 'has a full or stalled disk, or a replica that has stopped',
  slow: 'has not finished writing the oldest pending entry'
}

function outageCause(subject: FindingDraft, facts: ClusterObservation) {
  const { kind, nodes, contexts } = subject
  const names = formatList(nodes)
  const isOne = nodes.length === 1
  const unreachable = isOne ? 'is unreachable' : 'are unreachable'
  switch (kind) {
    case 'noMajority':
      if (nodes.some(node => whyClosed(node, contexts, facts) !== undefined))
        return closedReplicas(subject, facts)
      return {
        why: `${describeAbsence(nodes, facts)}, and the remaining primaries do not form a quorum`,
        remedy: advise`${start(nodes)}${isOne ? '' : '; a majority of the primaries is sufficient'}. If ${isOne ? 'it is' : 'they are'} permanently lost, ${onlyIf('nodesLost', lastResort(subject, facts))}`
      }
    case 'backupMissing': {
      const context = contexts.find(name => name !== ADMIN_CONTEXT) ?? ADMIN_CONTEXT
      const empty = facts.nodes.find(({ name, isEmpty }) => isEmpty && nodes.includes(name))
      if (empty !== undefined)
        return {
          why: `Every append must be acknowledged by an active backup, and ${empty.name} is running without its data. Events can still be read`,
          remedy: emptyNodeRemedy(empty.name, 'again', facts)
        }
      const state = nodes.some(node => findNode(node, facts)?.connected)
        ? `${isOne ? 'is' : 'are'} not storing new events`
        : unreachable
      const why = `Every append must be acknowledged by an active backup, and ${names} ${state}. Events can still be read`
      const { members } = findContexts([context], facts)[0]!
      if (!members.some(({ node, role }) => node === nodes[0] && role === 'ACTIVE_BACKUP'))
        return {
          why,
          remedy: advise`${start(nodes)}, or wait until the pending membership change has released it. To see what that is waiting for: ${formatAdminCommand(['contexts'], facts)}`
        }
      const demote = isActiveEverywhere(nodes[0]!, facts)
        ? ['set-node-role']
        : ['add-node-to-context', '-c', context]
      return {
        why,
        remedy: advise`${start(nodes)}. Or change the role, and accept that appends are acknowledged before that backup has them: ${onlyIf('nodesLost', formatAdminCommand([...demote, '-n', nodes[0]!, '-r', 'PASSIVE_BACKUP'], facts))}`
      }
    }
    case 'disksFull':
      return {
        why: `The disk of ${names} is full or nearly full. Events can still be read`,
        remedy: `Free up space on ${names}, or enlarge the disk`
      }
    case 'commitsBlocked': {
      const { blockedBy = [] } = findContexts(contexts, facts)[0]!
      // A later release may report other causes.
      const causes = blockedBy.map(
        ({ node, cause }) => `${node} ${BLOCKER_CAUSES[cause] ?? BLOCKER_CAUSES.slow}`
      )
      return {
        why: `There is a leader, but it cannot commit: ${causes.join('; ')}`,
        remedy: advise`Check the log, the disk and the network of ${names}. A state transfer ends by itself. To see its progress: ${formatAdminCommand(['contexts'], facts)}`
      }
    }
    default:
      return {
        why: `${names} ${isOne ? 'is' : 'are'} running, but ${facts.node} knows of no leader. An election normally takes a few seconds`,
        remedy: `Wait. If this lasts longer than a minute, check the log of ${formatList(nodes, 'or')} for the cause`
      }
  }
}

/** Says which of these members are unreachable, and which are connected although their replicas do not work. */
function describeAbsence(nodes: readonly string[], facts: ClusterObservation): string {
  const stopped = nodes.filter(node => findNode(node, facts)?.connected)
  const away = nodes.filter(node => !stopped.includes(node))
  const say = (some: readonly string[], one: string, many: string) =>
    some.length === 0 ? [] : `${formatList(some)} ${some.length === 1 ? one : many}`
  return [
    say(away, 'is unreachable', 'are unreachable'),
    say(stopped, `is running but ${BLOCKER_CAUSES.stuck}`, `are running but each ${BLOCKER_CAUSES.stuck}`)
  ]
    .flat()
    .join('; ')
}

function start(nodes: readonly string[], text = `Start ${formatList(nodes)} again`): Advice {
  return step(text, ...nodes.map(node => ({ kind: 'startNode', node }) as const))
}

/** Returns what to do if the unreachable nodes never come back. Recovery needs a replica on another node, and every node has `_admin`. */
function lastResort({ nodes, contexts }: FindingDraft, facts: ClusterObservation): string | Advice {
  const recoverable = findContexts(contexts, facts)
    .filter(
      ({ context, members }) =>
        context === ADMIN_CONTEXT ||
        members.some(({ node, role }) => role !== 'MESSAGING_ONLY' && !nodes.includes(node))
    )
    .map(({ context }) => context)
  return recoverable.length === 0
    ? 'restore a backup, because no other node has these events (see docs/how-to/restore.md)'
    : advise`recover from the quorum loss on a surviving node ${recoveryCommand(recoverable, facts)}`
}

/** Returns whether ACTIVE_BACKUP is a node's own role and its only one, so that changing the node's role overrides no other choice. */
function isActiveEverywhere(name: string, facts: ClusterObservation): boolean {
  const members = facts.contexts.flatMap(({ members }) => members.filter(({ node }) => node === name))
  return [findNode(name, facts), ...members].every(one => one?.role === 'ACTIVE_BACKUP')
}

/** Describes a quorum loss caused by running nodes that cannot open their replicas. Quotes each node's reason, which explains the fix. */
function closedReplicas({ nodes, contexts }: FindingDraft, facts: ClusterObservation) {
  const causes = nodes.map(node => {
    const reason = whyClosed(node, contexts, facts)
    return reason === undefined ? `${node} is unreachable` : `${node} cannot open its replica: ${reason}`
  })
  const fallback =
    bestSurvivor(findContexts(contexts, facts), facts, false) === undefined
      ? 'see docs/how-to/recover-a-data-directory.md'
      : advise`recover from the quorum loss on a surviving node ${recoveryCommand(contexts, facts)}`
  return {
    why: causes.join('. '),
    remedy: advise`${start(nodes, `Bring ${formatList(nodes)} back into service`)}. If that is not possible, ${onlyIf('nodesLost', fallback)}`
  }
}

/** Returns why a node cannot open its replica of one of these contexts, or undefined if it reports no reason. */
function whyClosed(node: string, contexts: readonly string[], facts: ClusterObservation): string | undefined {
  const { failing = [] } = findNode(node, facts) ?? {}
  return failing.find(({ context, work }) => work === 'open' && contexts.includes(context))?.reason
}

function describeDegradation(subject: FindingDraft, facts: ClusterObservation): FindingText {
  const { kind, contexts, nodes, atRisk, hasBrokenFinding } = subject
  const node = nodes[0]!
  const tiered =
    kind === 'copyLate' || kind === 'copyIncomplete'
      ? []
      : contexts.filter(context => isSecondary(node, context, facts))
  const risk = hasBrokenFinding
    ? `${node} is not fully available`
    : tiered.length > 0 && atRisk.length === 0
      ? `${describeAppends(tiered, facts)} ${node} is a SECONDARY of ${formatList(tiered)}. Offloaded events that exist only on that node may be unreadable, and the primaries have stopped offloading. Keep the node's data`
      : describeRisk(subject, facts)
  const where = `of ${formatList(contexts)} on ${node}`
  switch (kind) {
    case 'oldEventsMissing':
      if (doAppendsFail(contexts, facts))
        return {
          title: `Some appends to ${formatList(contexts)} fail, because offloaded events are unavailable`,
          meaning: `Appends are affected. The leader ${node} needs offloaded events to check some of them, usually because its tag index is incomplete, and no reachable node has those events. Such appends fail at once with AXONIQ-7000. Replays and reads of old events may fail too`,
          remedy:
            'Start a SECONDARY, or restore its event files from a backup (see docs/how-to/set-up-tiered-storage.md)'
        }
      return {
        title: `No reachable node has all offloaded events of ${formatList(contexts)}`,
        meaning: `Every reachable replica has offloaded some of its events. ${hasBrokenFinding ? 'Replays' : 'Appends are not affected, but replays'} and reads of old aggregates may fail`,
        remedy:
          'Bring back a node that has the offloaded events, or restore the event files from a backup (see docs/how-to/set-up-tiered-storage.md)'
      }
    case 'deletionSuspended':
      return {
        title: `Deletion by age is suspended in ${formatList(contexts)}`,
        meaning: `Expired events are not being deleted, so disk usage keeps growing. ${addressUpdateCommands(suspensions(contexts, facts), facts)}`,
        remedy: 'Fix the cause. Deletion then resumes automatically (see docs/how-to/delete-old-events.md)'
      }
    case 'nodeEmpty':
      return {
        title: `${node} is running without its data and is not in a cluster`,
        meaning: risk,
        remedy: emptyNodeRemedy(node, hasBrokenFinding ? 'again once a quorum is available' : 'again', facts)
      }
    case 'replicaUnhealthy':
      return {
        title: `The replica ${where} is not following the leader`,
        meaning: risk,
        remedy: unhealthyReplicaRemedy(node, contexts, facts)
      }
    case 'copyLate':
      return {
        title: `The replica ${where} is far behind the leader`,
        meaning: risk,
        remedy: `It should catch up automatically. If it does not, check for a slow disk or network on ${node}`
      }
    case 'copyIncomplete':
      return {
        title: `The replica ${where} is still being built`,
        meaning: risk,
        remedy: advise`Wait while the events are copied. To see the progress: ${formatAdminCommand(['contexts'], facts)}`
      }
    case 'disksFull':
      return {
        title: `The disk of ${node} is full or nearly full`,
        meaning: risk,
        remedy: `Free up space on ${node}, or enlarge the disk`
      }
    default:
      return {
        title: `${node} is unreachable`,
        meaning: `${risk}${describeAttempts(nodes, facts)}`,
        remedy: advise`${start([node])}, or repair its network${hasBrokenFinding ? '' : advise`. If it is permanently lost, remove it: ${onlyIf('nodesLost', formatAdminCommand(['unregister-node', '-n', node], facts))}`}`
      }
  }
}

function unhealthyReplicaRemedy(
  node: string,
  contexts: readonly string[],
  facts: ClusterObservation
): Advice {
  const reason = whyClosed(node, contexts, facts)
  const hasStaleJournal = findContexts(contexts, facts).some(({ members }) =>
    members.some(member => member.node === node && member.hasStaleJournal)
  )
  const text =
    reason ??
    (hasStaleJournal
      ? `The journal of ${node} is outdated or corrupt. ${REJOIN_ADVICE}`
      : `Check the log and /actuator/health of ${node} for the cause`)
  return step(text, text.includes(REJOIN_ADVICE) ? { kind: 'moveJournal', node } : undefined)
}

/** Adds the URL of an admin node to the `update-context` commands in a leader's reason, because the leader does not know that URL. */
function addressUpdateCommands(reason: string, facts: ClusterObservation): string {
  return reason.replace(
    /myelin (update-context -c \S+ -prop \S+=\w+)/g,
    (_, args: string) => `"${formatAdminCommand(args.split(' '), facts)}"`
  )
}

/** Lists each suspension reason once, with the contexts that it applies to. */
function suspensions(contexts: readonly string[], facts: ClusterObservation): string {
  const suspended = findContexts(contexts, facts)
  const withReason = (reason: string | undefined) =>
    suspended.filter(one => one.deletionSuspended === reason).map(({ context }) => context)
  return [...new Set(suspended.map(({ deletionSuspended }) => deletionSuspended))]
    .map(reason => `In ${formatList(withReason(reason))}, ${reason}`)
    .join('. ')
}

/** Begins a sentence about a SECONDARY that is out of service. */
function describeAppends(contexts: readonly string[], facts: ClusterObservation): string {
  return doAppendsFail(contexts, facts) ? 'Some appends fail, because' : 'Appends are not affected, but'
}

/** Returns whether appends to one of these contexts fail for lack of offloaded events. */
function doAppendsFail(contexts: readonly string[], facts: ClusterObservation): boolean {
  return findContexts(contexts, facts).some(one => one.lacksOldEvents && one.appendsNeedOldEvents)
}

function isSecondary(node: string, context: string, facts: ClusterObservation): boolean {
  const { members = [] } = facts.contexts.find(other => other.context === context) ?? {}
  return members.some(member => member.node === node && member.role === 'SECONDARY')
}

function emptyNodeRemedy(node: string, when: string, facts: ClusterObservation): Advice {
  return advise`If a volume of ${node} is not mounted, mount it and restart the node. If its data is lost, register it ${when}. An empty node knows no application tokens, so run this in its working directory, without MYELIN_TOKEN: ${onlyIf('dataLost', formatRegisterNodeCommand(node, facts.node, facts))}`
}
