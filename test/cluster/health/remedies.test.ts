import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { type CliEnvironment, runCommandLine } from '../../../src/cli/index.js'
import { HealthEvaluator } from '../../../src/cluster/health/evaluator.js'
import type {
  ClusterObservation,
  ContextObservation,
  MemberObservation,
  NodeObservation
} from '../../../src/cluster/health/observation.js'
import type { CLUSTER_FINDING_KINDS } from '../../../src/kernel/index.js'

/** What distinguishes a situation from a healthy cluster, in which `x` is on a, b and c. The observer is a; `_admin` is on d. */
interface Situation {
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
const SITUATIONS: Record<keyof typeof CLUSTER_FINDING_KINDS, Situation> = {
  notJoined: { cluster: { notJoined: 'no peer responds' }, commands: VERIFY },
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
  backupMissing: {
    context: { backupsNeeded: 1, primaries: 2 },
    members: { c: { role: 'ACTIVE_BACKUP', state: 'unreachable' } },
    commands: ['add-node-to-context d']
  },
  disksFull: { members: { b: { state: 'diskFull' } }, commands: VERIFY },
  nodeSilent: { nodes: { c: DOWN }, commands: ['unregister-node d'] },
  nodeEmpty: { nodes: { c: { ...DOWN, isEmpty: true } }, commands: ['register-node c'] },
  copyStopped: { members: { b: { state: 'stopped' } }, commands: VERIFY },
  copyLate: { members: { b: { state: 'lagging' } }, commands: VERIFY },
  copyIncomplete: { members: { b: { state: 'catchingUp' } }, commands: ['contexts d'] },
  storeHeld: {
    members: { b: { held: { group: 1, isFirst: false, reason: 'verifying' } } },
    commands: VERIFY
  },
  oldEventsMissing: { context: { lacksOldEvents: true }, commands: VERIFY },
  changeFailing: {
    nodes: { b: { failing: [{ context: 'x', reason: 'see "myelin quarantine"' }] } },
    commands: ['quarantine b']
  },
  storageFailed: {
    nodes: { b: { failing: [{ context: 'x', reason: 'EIO', work: 'storage' }] } },
    commands: VERIFY
  },
  splitCluster: {
    cluster: { split: { otherClusterNodes: ['e'], disputedNodes: ['c'], suspendedCluster: undefined } },
    commands: VERIFY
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
    members: { a: { corrupt }, b: { corrupt }, c: { corrupt } },
    commands: ['repair a', 'repair a']
  },
  scrubFailing: { nodes: { b: { scrubProblem: 'overdue' } }, commands: ['scrub b'] },
  historyForked: {
    context: { forks: [{ ...fork, kind: 'diverged' }] },
    commands: ['register-node b', 'continue-alone b']
  },
  replicaRolledBack: { context: { forks: [{ ...fork, kind: 'rolledBack' }] }, commands: VERIFY },
  stateDiffers: { context: { differingStates: [{ node: 'b', index: 7 }] }, commands: VERIFY }
}

/** The nodes share one HTTP port and differ in their context paths, which need quoting in a shell. */
function observe({ cluster, context, members, nodes }: Situation, httpPort: number): ClusterObservation {
  const member = (node: string): MemberObservation => ({
    node,
    role: 'PRIMARY',
    state: 'healthy',
    ...members?.[node]
  })
  return {
    node: 'a',
    nodes: ['a', 'b', 'c', 'd'].map(name => ({
      ...{ name, hostName: '127.0.0.1', internalHostName: name, grpcPort: 1, grpcInternalPort: 2, httpPort },
      ...{
        tags: {},
        connected: true,
        isEmpty: false,
        http: { scheme: 'http', contextPath: `/${name}/$it's` } as const
      },
      ...nodes?.[name]
    })),
    contexts: [
      { context: '_admin', leader: 'd', primaries: 1, backupsNeeded: 0, members: [member('d')] },
      {
        context: 'x',
        leader: 'a',
        primaries: 3,
        backupsNeeded: 0,
        members: ['a', 'b', 'c'].map(member),
        ...context
      }
    ],
    ...cluster
  }
}

t.test(
  'every kind of finding has commands that a shell and the CLI accept, and that reach the right node',
  async t => {
    /** The path that each command requested, by its token. A request may arrive after its command has failed. */
    const paths = new Map<unknown, string>()
    const server = createServer((request, response) => {
      paths.set(request.headers['axoniq-access-token'], request.url!)
      response.writeHead(503, { connection: 'close' }).end()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    t.teardown(() => void server.close())
    const output: string[] = []
    const print = (text: string) => void output.push(text)
    const printChunks = async (chunks: AsyncIterable<string>) => {
      for await (const chunk of chunks) print(chunk)
    }
    const environment = {
      print,
      printChunks,
      printError: print,
      commands: [],
      version: '0'
    } as unknown as CliEnvironment
    for (const [kind, situation] of Object.entries(SITUATIONS)) {
      const { findings } = new HealthEvaluator().evaluate(
        observe(situation, (server.address() as AddressInfo).port),
        0
      )
      const { meaning, remedy } = findings.find(finding => finding.kind === kind)!
      const reached: string[] = []
      for (const [line] of `${meaning}. ${remedy}`.matchAll(/(?<=myelin )[a-z][^"]*? -S .*?(?="|\. |$)/g)) {
        const argv = execFileSync('sh', ['-c', `printf '%s\\n' ${line}`], { encoding: 'utf8' })
          .trimEnd()
          .split('\n')
        const token = `${kind}-${reached.length}`
        const asksFirst = argv[0] === 'repair' ? ['--yes'] : []
        await runCommandLine([...argv, ...asksFirst, '-t', token], environment)
        reached.push(
          `${argv[0]} ${/^\/(\w)\/\$it's\/v1\//.exec(paths.get(token) ?? '')?.[1] ?? output.at(-1)}`
        )
      }
      t.same(reached, situation.commands, kind)
    }
  }
)
