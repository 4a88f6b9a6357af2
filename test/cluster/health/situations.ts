import type {
  ClusterObservation,
  ContextObservation,
  MemberObservation,
  NodeObservation
} from '../../../src/cluster/health/observation.js'
import type { CLUSTER_FINDING_KINDS } from '../../../src/cluster/index.js'

/** What distinguishes a situation from a healthy cluster, in which `x` is on a, b and c. The observer is a; `_admin` is on d. */
export interface Situation {
  /** The kind of its finding, if that is not the name of the situation. */
  readonly kind?: keyof typeof CLUSTER_FINDING_KINDS
  readonly cluster?: Partial<ClusterObservation>
  readonly context?: Partial<ContextObservation>
  readonly members?: Readonly<Record<string, Partial<MemberObservation>>>
  readonly nodes?: Readonly<Record<string, Partial<NodeObservation>>>
  /** Each command of the finding, followed by the node that must receive it. */
  readonly commands: readonly string[]
}

const VERIFY = ['status a']
const DOWN = { connected: false }
const corrupt = { group: 1, ranges: [[3, 4] as [number, number]], isClosed: false }
const fork = {
  node: 'b',
  peer: 'a',
  peerId: 1,
  head: { index: 5, term: 2 },
  peerHead: { index: 6, term: 3 },
  isOutdated: false
}
type SituationName = keyof typeof CLUSTER_FINDING_KINDS | 'plannedNodeMissing' | 'appendsNeedOldEvents'

export const SITUATIONS: Record<SituationName, Situation> = {
  notJoined: {
    cluster: { notJoined: 'Start the peers, or run "myelin init-cluster"' },
    commands: ['init-cluster a', ...VERIFY]
  },
  noMajority: {
    context: { leader: null },
    members: { a: { state: 'stopped' }, b: { state: 'unreachable' } },
    commands: ['continue-alone c']
  },
  copiesLost: {
    context: { leader: null },
    members: { a: { state: 'empty' }, c: { state: 'empty' } },
    commands: ['continue-alone b']
  },
  noLeader: { context: { leader: null }, commands: VERIFY },
  commitsBlocked: { context: { blockedBy: [{ node: 'b', cause: 'transfer' }] }, commands: ['contexts d'] },
  backupMissing: {
    context: { backupsNeeded: 1, primaries: 2 },
    members: { c: { role: 'ACTIVE_BACKUP', state: 'unreachable' } },
    commands: ['add-node-to-context d']
  },
  backupNotEnforced: {
    context: { minActiveBackups: 1, gate: [], primaries: 2 },
    members: { c: { role: 'ACTIVE_BACKUP' } },
    commands: ['contexts d']
  },
  redundancyLow: {
    context: { properties: { 'replication.failure-tolerance': '2' } },
    nodes: { d: { role: 'MESSAGING_ONLY' } },
    commands: ['update-context d']
  },
  plannedNodeMissing: {
    kind: 'nodeSilent',
    context: { planned: [{ group: 'x', node: 'c', role: 'PRIMARY' }] },
    nodes: { c: { name: 'e' } },
    commands: ['unregister-node d']
  },
  propertyIneffective: {
    context: { properties: { 'event.retention-time': '1d', 'replication.failure-tolerance': '0' } },
    commands: ['update-context d']
  },
  backupLacksContext: {
    nodes: { d: { role: 'PASSIVE_BACKUP' } },
    commands: ['set-node-role d', 'add-node-to-context d']
  },
  disksFull: { members: { b: { state: 'diskFull' } }, commands: VERIFY },
  nodeCutOff: { members: { c: { cutOff: { isCertain: true, clients: 0 } } }, commands: VERIFY },
  nodeSilent: { nodes: { c: DOWN }, commands: ['unregister-node d'] },
  nodeEmpty: { nodes: { c: { ...DOWN, isEmpty: true } }, commands: ['register-node c'] },
  replicaUnhealthy: { members: { b: { state: 'stopped' } }, commands: VERIFY },
  copyLate: { members: { b: { state: 'lagging' } }, commands: VERIFY },
  copyIncomplete: { members: { b: { state: 'catchingUp' } }, commands: ['contexts d'] },
  storeHeld: {
    members: { b: { held: { group: 1, isFirst: false, reason: 'verifying' } } },
    commands: VERIFY
  },
  oldEventsMissing: { context: { lacksOldEvents: true }, commands: VERIFY },
  appendsNeedOldEvents: {
    kind: 'oldEventsMissing',
    context: { lacksOldEvents: true, appendsNeedOldEvents: true },
    commands: VERIFY
  },
  changeFailing: {
    nodes: { b: { failing: [{ context: 'x', reason: 'see "myelin quarantine"' }] } },
    commands: ['quarantine b']
  },
  dataQuarantined: {
    nodes: {
      b: { failing: [{ context: 'x', reason: 'entry x may still hold events', work: 'quarantine' }] }
    },
    commands: ['quarantine b']
  },
  dataUnclaimed: {
    nodes: {
      b: { failing: [{ context: 'x', reason: 'the directory x belongs to no context', work: 'unclaimed' }] }
    },
    commands: VERIFY
  },
  storageFailed: {
    nodes: { b: { failing: [{ context: 'x', reason: 'EIO', work: 'storage' }] } },
    commands: VERIFY
  },
  splitCluster: {
    cluster: {
      split: { detectedBy: 'b', otherClusterNodes: ['c'], disputedNodes: ['c'], suspendedCluster: undefined }
    },
    commands: ['unregister-node d']
  },
  deletionSuspended: {
    context: { deletionSuspended: 'allow it: myelin update-context -c x -prop event.deleted-events=ignore' },
    commands: ['update-context d', ...VERIFY]
  },
  corruptEvents: {
    members: { b: { corrupt: { ...corrupt, isClosed: true, problem: 'refused' } } },
    commands: ['delete-node-from-context d', 'add-node-to-context d']
  },
  eventsUnreadable: {
    members: {
      a: { corrupt },
      b: { corrupt },
      c: { corrupt: { ...corrupt, backup: { directory: '/my backups/1', takenAtMs: 1 } } }
    },
    commands: ['repair c', 'repair c']
  },
  scrubFailing: { nodes: { b: { scrubProblem: 'overdue' } }, commands: ['scrub b'] },
  historyForked: {
    context: { forks: [{ ...fork, kind: 'diverged' }] },
    commands: ['register-node b', 'continue-alone b']
  },
  replicaRolledBack: { context: { forks: [{ ...fork, kind: 'rolledBack' }] }, commands: VERIFY },
  stateDiffers: { context: { differingStates: [{ node: 'b', index: 7 }] }, commands: VERIFY }
}

type Address = Pick<
  NodeObservation,
  'hostName' | 'httpPort' | 'http' | 'internalHostName' | 'grpcInternalPort'
>

/** Returns what node a observes in a situation. */
export function observe(
  { cluster, context, members, nodes }: Omit<Situation, 'commands'>,
  addressOf: (node: string) => Address
): ClusterObservation {
  const member = (node: string): MemberObservation => ({
    node,
    role: 'PRIMARY',
    state: 'healthy',
    ...members?.[node]
  })
  return {
    node: 'a',
    nodes: ['a', 'b', 'c', 'd'].map(name => ({
      ...{ name, grpcPort: 1, tags: {}, connected: true, isEmpty: false },
      ...addressOf(name),
      ...nodes?.[name]
    })),
    contexts: [
      {
        context: '_admin',
        leader: 'd',
        primaries: 1,
        backupsNeeded: 0,
        properties: { 'replication.failure-tolerance': '0' },
        members: [member('d')]
      },
      {
        context: 'x',
        leader: 'a',
        primaries: 3,
        backupsNeeded: 0,
        properties: { 'replication.failure-tolerance': '0' },
        members: ['a', 'b', 'c'].map(member),
        ...context
      }
    ],
    ...cluster
  }
}

/** Returns the commands that an operator would copy from a finding: those in double quotes, and the one at its end. */
export function commandsIn(text: string): string[] {
  return text.match(/(?<=")myelin [^"]* -S [^"]*(?=")|(?<=: )myelin [^"]*$/g) ?? []
}
