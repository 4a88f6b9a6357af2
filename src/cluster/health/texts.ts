import { formatList } from '../../kernel/index.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import type { NodeInfo } from '../metadata/node-info.js'
import { corruptionTexts } from './corruption.js'
import type { ClusterFacts, ContextFacts } from './facts.js'
import { forkTexts, type HistorySubject, rollbackTexts, stateTexts } from './history-texts.js'
import { urlOf } from './node-url.js'
import { hasLostMajority, isCorruption } from './problems.js'
import type { Finding, FindingKind } from './report.js'

const LOST_NODES = 'see "When nodes are lost" in docs/operations.md'
const LOST_MAJORITY = 'see "A majority lost for good" in docs/operations.md'
const INTERNAL_PORT = 8224

export interface Subject extends Pick<Finding, 'kind' | 'severity' | 'contexts' | 'nodes'> {
  /** Contexts that work, and stop when one more node fails. */
  readonly atRisk: readonly string[]
  /** Something else is broken. */
  readonly isWorse: boolean
}

type Texts = Pick<Finding, 'title' | 'meaning' | 'remedy'>

const HISTORY_TEXTS: Partial<Record<FindingKind, (subject: HistorySubject, facts: ClusterFacts) => Texts>> = {
  historyForked: forkTexts,
  replicaRolledBack: rollbackTexts,
  stateDiffers: stateTexts
}

/** The texts of a finding, for operators. */
export function textsOf(subject: Subject, facts: ClusterFacts): Texts {
  if (subject.kind === 'notJoined') {
    return {
      title: `${facts.node} is not in its cluster yet`,
      meaning: `It takes no clients. The reason: ${facts.notJoined}`,
      remedy: 'Remove that cause. The node keeps trying'
    }
  }
  if (subject.kind === 'splitCluster') return splitTexts(facts)
  if (subject.kind === 'changeFailing') return failingChangeTexts(subject, facts)
  if (subject.kind === 'storageFailed') return failedStorageTexts(subject, facts)
  if (isCorruption(subject.kind)) return corruptionTexts(subject.contexts[0]!, facts)
  if (subject.kind === 'scrubFailing') {
    const { name, scrubProblem } = facts.nodes.find(({ name }) => name === subject.nodes[0])!
    return {
      title: `The scrub of ${name} does not get through its data`,
      meaning: `Corruption may go unnoticed there: ${scrubProblem}`,
      remedy: `Check the disks of ${name}, and see "Corruption" in docs/operations.md`
    }
  }
  const historyTexts = HISTORY_TEXTS[subject.kind]
  if (historyTexts !== undefined) {
    const register = (name: string, through: string) => registration(name, { ...facts, node: through })
    return historyTexts(
      { node: subject.nodes[0]!, contexts: subject.contexts, registration: register },
      facts
    )
  }
  if (subject.kind === 'storeHeld') return heldStoreTexts(subject, facts)
  return subject.severity === 'broken' ? brokenTexts(subject, facts) : degradedTexts(subject, facts)
}

function splitTexts({ node, split }: ClusterFacts): Texts {
  const { rivals, strays, suspendedCluster } = split!
  const others = rivals.length > 0 ? formatList(rivals) : 'other nodes'
  const effect =
    suspendedCluster === undefined
      ? 'Applications may be storing events in both, and the two histories are never merged'
      : `${node} refuses appends until you decide`
  const resume =
    suspendedCluster === undefined
      ? ''
      : `, and restart ${node} once with myelin.cluster.continue-alone=${suspendedCluster}`
  return {
    title: `Split cluster: ${node} and ${others} are in different clusters`,
    meaning: `One of the two counts ${formatList(strays)} as a member, which belongs to the other. ${effect}`,
    remedy: `Stop ${formatList(strays)}, move the data directories aside, and start empty to join again. Keep the old directories: they have the events of the second cluster. To keep two clusters instead, run "myelin unregister-node -n ${strays[0]}" in the first one${resume}`
  }
}

const FAILING_WORK = {
  replica: 'a change',
  members: 'a change of the members',
  retention: 'the retention',
  transformation: 'a transformation'
}

/** Gives the first reason for each kind of work, because failures of one kind mostly have one cause. */
function failingChangeTexts({ contexts, nodes }: Subject, facts: ClusterFacts): Texts {
  const { failing = [] } = facts.nodes.find(({ name }) => name === nodes[0])!
  const firsts = failing
    .flatMap(({ work, ...change }) =>
      work !== 'storage' && work !== 'open' && contexts.includes(change.context) ? [{ ...change, work }] : []
    )
    .filter(({ work }, i, all) => all.findIndex(other => other.work === work) === i)
  const works = firsts.map(({ work }) => FAILING_WORK[work ?? 'replica'] ?? FAILING_WORK.replica)
  const remedies = new Set(firsts.map(({ remedy }) => remedy ?? `Remove the cause on ${nodes[0]}`))
  return {
    title: `${nodes[0]} cannot carry out ${formatList(works)} of ${formatList([...new Set(contexts)])}`,
    meaning: `${firsts.map(({ context, reason }) => `Context ${context}: ${reason}. `).join('')}Other contexts are not affected`,
    remedy: `${[...remedies].join('. ')}. The node keeps trying`
  }
}

/** Gives the first reason, because the contexts mostly share a volume. */
function failedStorageTexts({ contexts, nodes: [node], severity }: Subject, facts: ClusterFacts): Texts {
  const { failing = [] } = facts.nodes.find(({ name }) => name === node)!
  const { reason } = failing.find(({ context, work }) => work === 'storage' && contexts.includes(context))!
  const effect =
    severity === 'broken'
      ? `Until it works again, ${stopped(contexts)}`
      : 'This replica has stopped, and counts for no majority'
  return {
    title: `The event storage of ${formatList(contexts)} has failed on ${node}`,
    meaning: `${reason}. ${effect}. Other contexts are not affected`,
    remedy: `Repair or remount that volume on ${node}, and keep its journal, which has the newest events. The replica then resumes by itself. If the files are lost, see "A volume that fails" in docs/operations.md`
  }
}

function heldStoreTexts({ contexts, nodes, severity }: Subject, facts: ClusterFacts): Texts {
  const stores = facts.contexts
    .filter(({ context }) => contexts.includes(context))
    .flatMap(({ members }) => members.find(({ node }) => node === nodes[0])?.held ?? [])
  const { reason, remedy } = stores.find(store => store.remedy !== undefined) ?? stores[0]!
  const effect = severity === 'broken' ? stopped(contexts) : 'the node counts for no majority there'
  return {
    title: `${nodes[0]} ${remedy ? 'refuses' : 'checks'} its preserved event store of ${formatList(contexts)}`,
    meaning: `${reason}. The files are unchanged, and ${effect}`,
    remedy: remedy ?? 'Wait: all its files are read once'
  }
}

function brokenTexts(subject: Subject, facts: ClusterFacts): Texts {
  const { kind, contexts } = subject
  const stores = contexts.filter(name => name !== ADMIN_CONTEXT)
  const text = stopped(contexts)
  const title = `${text[0]!.toUpperCase()}${text.slice(1)}`
  const isAlsoAdmin = stores.length > 0 && stores.length < contexts.length
  const also = isAlsoAdmin ? '. Nodes, contexts and users cannot be changed either' : ''
  const { why, remedy } = kind === 'copiesLost' ? lostReplicas(subject, facts) : stoppage(subject, facts)
  return { title, meaning: `${why}${also}`, remedy }
}

function lostReplicas({ contexts, nodes }: Subject, facts: ClusterFacts) {
  const members = facts.contexts
    .filter(({ context }) => contexts.includes(context))
    .flatMap(({ members }) => members)
  const copies = members.filter(
    ({ node, role, state }) => !nodes.includes(node) && role !== 'MESSAGING_ONLY' && state !== 'empty'
  )
  const holders = [...new Set(copies.map(({ node }) => node))]
  const lost = `${formatList(nodes)} ${nodes.length === 1 ? 'has' : 'have'} no complete copy`
  if (holders.length === 0)
    return {
      why: `${lost}, and no other node has one`,
      remedy: `Keep what is left on ${formatList(nodes)}, and restore the directories from a backup, without the journal, or ${LOST_NODES}`
    }
  const isOne = holders.length === 1
  const left = isOne
    ? `One copy is left, on ${holders[0]}, which is`
    : `The copies that are left, on ${formatList(holders)}, are`
  return {
    why: `${lost}. ${left} no majority. So there is no leader that could complete the others, and waiting does not help`,
    remedy: `Keep all data, and let ${isOne ? holders[0] : 'the node with the most events'} continue alone ${quorumRecovery(contexts, facts)}`
  }
}

/** The command for a majority that is lost for good, addressed to a node that still has a replica. It must end the remedy. */
function quorumRecovery(contexts: readonly string[], facts: ClusterFacts): string {
  // A single context can be continued only while `_admin` has its majority.
  const admin = facts.admin ?? facts.contexts.find(({ context }) => context === ADMIN_CONTEXT)
  const isAdminLost = admin !== undefined && hasLostMajority(admin)
  const continued = facts.contexts.filter(({ context }) => isAdminLost || context === contexts[0])
  const node = bestSurvivor(continued, facts, isAdminLost)
  const server = node === undefined ? '' : ` -S ${urlOf(node, facts)}`
  return `(${LOST_MAJORITY}): myelin continue-alone${isAdminLost ? '' : ` -c ${contexts[0]}`}${server}`
}

/**
 * The node with the most working replicas of these contexts. Every node has the metadata, so `_admin` only breaks a tie. If the other nodes
 * leave the cluster, their offloaded events are out of reach, so a replica that lacks them counts half, as a corrupt one does.
 */
function bestSurvivor(
  contexts: readonly ContextFacts[],
  facts: ClusterFacts,
  othersLeave: boolean
): NodeInfo | undefined {
  const scores = new Map<string, number>()
  for (const { context, members } of contexts)
    for (const { node, role, state, offloadedBefore, corrupt } of members) {
      if (role === 'MESSAGING_ONLY' || state !== 'works') continue
      const lacksEvents = corrupt !== undefined || (othersLeave && offloadedBefore !== undefined)
      const score = context === ADMIN_CONTEXT ? 1 : lacksEvents ? 2 : 4
      scores.set(node, (scores.get(node) ?? 0) + score)
    }
  const [best] = [...scores].sort(([, a], [, b]) => b - a)
  return facts.nodes.find(({ name }) => name === best?.[0])
}

function stoppage({ kind, nodes, contexts }: Subject, facts: ClusterFacts) {
  const names = formatList(nodes)
  const isOne = nodes.length === 1
  const answer = isOne ? 'does not answer' : 'do not answer'
  switch (kind) {
    case 'noMajority':
      if (nodes.some(node => whyClosed(node, contexts, facts) !== undefined))
        return closedReplicas({ nodes, contexts }, facts)
      return {
        why: `${names} ${answer}, and the other primaries are no majority`,
        remedy: `Start ${names} again${isOne ? '' : ': a majority of the primaries is enough'}. If ${isOne ? 'it is' : 'they are'} gone for good, let a surviving node continue alone ${quorumRecovery(contexts, facts)}`
      }
    case 'backupMissing': {
      const empty = facts.nodes.find(({ name, isEmpty }) => isEmpty && nodes.includes(name))
      if (empty !== undefined)
        return {
          why: `Every event has to be confirmed by an active backup, and ${empty.name} runs without its data. Events can still be read`,
          remedy: emptyNodeRemedy(empty.name, 'again', facts)
        }
      return {
        why: `Every event has to be confirmed by an active backup, and ${names} ${answer}. Events can still be read`,
        remedy: `Start ${names} again, or change the role: myelin add-node-to-context -c ${contexts.find(name => name !== ADMIN_CONTEXT) ?? ADMIN_CONTEXT} -n ${nodes[0]} -r PASSIVE_BACKUP`
      }
    }
    case 'disksFull':
      return {
        why: `The disk of ${names} is full, or nearly full. Events can still be read`,
        remedy: `Free some space on ${names}, or enlarge the disk`
      }
    default:
      return {
        why: `${names} ${isOne ? 'is' : 'are'} choosing a leader, which takes seconds`,
        remedy: `Wait. If this lasts for longer than a minute, the log of ${formatList(nodes, 'or')} says why`
      }
  }
}

/** A quorum is missing, and not only because nodes are down. The reason why a replica is closed says how to open it. */
function closedReplicas({ nodes, contexts }: Pick<Subject, 'nodes' | 'contexts'>, facts: ClusterFacts) {
  const causes = nodes.map(node => {
    const reason = whyClosed(node, contexts, facts)
    return reason === undefined ? `${node} does not answer` : `${node} cannot open its replica: ${reason}`
  })
  const affected = facts.contexts.filter(({ context }) => contexts.includes(context))
  const lastResort =
    bestSurvivor(affected, facts, false) === undefined
      ? 'see docs/recovery.md'
      : `let a surviving node continue alone ${quorumRecovery(contexts, facts)}`
  return {
    why: causes.join('. '),
    remedy: `Bring ${formatList(nodes)} back into service. If that is impossible, ${lastResort}`
  }
}

/** Why a node keeps its replica of one of these contexts closed; undefined if it reports no reason. */
function whyClosed(node: string, contexts: readonly string[], facts: ClusterFacts): string | undefined {
  const { failing = [] } = facts.nodes.find(({ name }) => name === node) ?? {}
  return failing.find(({ context, work }) => work === 'open' && contexts.includes(context))?.reason
}

function degradedTexts({ kind, contexts, nodes, atRisk, isWorse }: Subject, facts: ClusterFacts): Texts {
  const node = nodes[0]!
  const tiered = kind === 'copyLate' ? [] : contexts.filter(context => isSecondary(node, context, facts))
  const risk = isWorse
    ? `${node} takes no full part at the moment`
    : tiered.length > 0 && atRisk.length === 0
      ? `Events can be stored, but ${node} is a SECONDARY of ${formatList(tiered)}: old events that only it has may be unreadable, and the primaries drop no more. Keep its data`
      : riskText(atRisk)
  const where = `of ${formatList(contexts)} on ${node}`
  switch (kind) {
    case 'oldEventsMissing':
      return {
        title: `No node that answers has all old events of ${formatList(contexts)}`,
        meaning:
          'Retention has dropped them there. Events can be stored, but reads of old aggregates and replays may fail',
        remedy:
          'Bring back a node that has them, or their files from a backup: see "Retention" in docs/operations.md'
      }
    case 'deletionSuspended':
      return {
        title: `Deletion by age is suspended in ${formatList(contexts)}`,
        meaning: `Expired events are kept, and the disks fill up. ${suspensions(contexts, facts)}`,
        remedy:
          'Remove the cause, and deletion resumes by itself: see "Deletion by age" in docs/operations.md'
      }
    case 'nodeEmpty':
      return {
        title: `${node} runs without its data, and is in no cluster`,
        meaning: risk,
        remedy: emptyNodeRemedy(node, isWorse ? 'when a majority answers again' : 'again', facts)
      }
    case 'copyStopped':
      return {
        title: `The copy ${where} does not follow the leader`,
        meaning: risk,
        remedy:
          whyClosed(node, contexts, facts) ?? `The log of ${node} says why, and so does its /actuator/health`
      }
    case 'copyLate':
      return {
        title: `The copy ${where} is far behind`,
        meaning: risk,
        remedy: `It catches up by itself. If it does not, look for a slow disk or network on ${node}`
      }
    case 'copyIncomplete':
      return {
        title: `The copy ${where} is not complete yet`,
        meaning: risk,
        remedy: 'Wait: the events are being copied. "myelin contexts" shows the progress'
      }
    case 'disksFull':
      return {
        title: `The disk of ${node} is full, or nearly full`,
        meaning: risk,
        remedy: `Free some space on ${node}, or enlarge the disk`
      }
    default:
      return {
        title: `${node} does not answer`,
        meaning: risk,
        remedy: `Start ${node} again${isWorse ? '' : `. If it is gone for good, remove it: myelin unregister-node -n ${node}`}`
      }
  }
}

/** Each reason once, with the contexts that it applies to. */
function suspensions(contexts: readonly string[], facts: ClusterFacts): string {
  const suspended = facts.contexts.filter(({ context }) => contexts.includes(context))
  const withReason = (reason: string | undefined) =>
    suspended.filter(one => one.deletionSuspended === reason).map(({ context }) => context)
  return [...new Set(suspended.map(({ deletionSuspended }) => deletionSuspended))]
    .map(reason => `In ${formatList(withReason(reason))}, ${reason}`)
    .join('. ')
}

function isSecondary(node: string, context: string, facts: ClusterFacts): boolean {
  const { members = [] } = facts.contexts.find(other => other.context === context) ?? {}
  return members.some(member => member.node === node && member.role === 'SECONDARY')
}

function riskText(atRisk: readonly string[]): string {
  if (atRisk.length === 0) return 'Everything works'
  return `Everything works, but if one more node fails, ${stopped(atRisk)}`
}

/** `_admin` stores no events, so it is named only by what does not work without it. */
function stopped(contexts: readonly string[]): string {
  const stores = contexts.filter(name => name !== ADMIN_CONTEXT)
  return stores.length === 0
    ? 'nodes, contexts and users cannot be changed'
    : `nothing can be stored in ${formatList(stores)}`
}

function emptyNodeRemedy(node: string, when: string, facts: ClusterFacts): string {
  return `If a volume of ${node} is not mounted, mount it and restart the node. If its data is lost, let it join ${when}: ${registration(node, facts)}`
}

/** The command that lets a node join the cluster again. */
function registration(name: string, facts: ClusterFacts): string {
  const { node: self, nodes } = facts
  const newcomer = nodes.find(node => node.name === name)
  const member = nodes.find(node => node.name === self)
  const port = member?.grpcInternalPort ?? INTERNAL_PORT
  const host = `${member?.internalHostName ?? self}${port === INTERNAL_PORT ? '' : ` -p ${port}`}`
  return `myelin register-node -S ${newcomer ? urlOf(newcomer, facts) : `http://${name}`} -h ${host}`
}
