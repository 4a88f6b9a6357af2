import { LAST_RELEASE, releaseServer } from '../../test/upgrade/last-release.js'
import { ratioOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { residentMegabytes } from '../measuring/usage.js'
import { ETCD } from '../systems/etcd.js'
import { Myelin } from '../systems/myelin.js'
import { NATS } from '../systems/nats.js'
import { installed, type Peer } from '../systems/peer.js'
import { POSTGRESQL } from '../systems/postgresql.js'
import { type System, withSystems } from '../systems/system.js'
import { UMADB } from '../systems/umadb.js'
import { compareSystems, WORKLOADS, type Workload } from '../workloads.js'

/** A workload, and the lowest acceptable ratio of Myelin's rate to that of each peer that has a target. */
type Case = readonly [Workload, Readonly<Record<string, number>>?]

export function oneNode(run: Run): Promise<void> {
  return compareWithPeers(
    run,
    1,
    [UMADB, POSTGRESQL, NATS],
    [
      [WORKLOADS['source-1']],
      [WORKLOADS['source-32'], { UmaDB: 1 }],
      [WORKLOADS.replay, { UmaDB: 1.5 }],
      [WORKLOADS['command-1']],
      [WORKLOADS['command-64'], { NATS: 0.6 }],
      [WORKLOADS['command-256']],
      [WORKLOADS['command-64c']],
      [WORKLOADS['append-1'], { NATS: 1 }],
      [WORKLOADS['append-64']],
      [WORKLOADS['append-256']],
      [WORKLOADS['append-64c']],
      [WORKLOADS['update-64']],
      [WORKLOADS.bulk]
    ]
  )
}

export function threeNodes(run: Run): Promise<void> {
  const append = WORKLOADS['append-64']
  return compareWithPeers(
    run,
    3,
    [NATS, ETCD],
    [
      [WORKLOADS['append-1'], { NATS: 1, etcd: 1.2 }],
      [append, { NATS: 1.5, etcd: 1.5 }],
      [{ ...append, title: `${append.title}, via a follower`, nodes: [1] }],
      [WORKLOADS['append-256'], { NATS: 1.5, etcd: 2.5 }],
      [WORKLOADS['append-256c']],
      [WORKLOADS['update-64']],
      [WORKLOADS.bulk]
    ]
  )
}

async function compareWithPeers(
  run: Run,
  nodes: number,
  peers: readonly Peer[],
  cases: readonly Case[]
): Promise<void> {
  const starts = [() => Myelin.start({ nodes, contexts: ['default'] }), ...installed(run, peers, nodes)]
  await withSystems<System, void>(starts, async systems => {
    for (const [workload, targets = {}] of cases) {
      const [myelin, ...others] = await compareSystems(run, systems, workload)
      for (const peer of others.filter(({ name }) => name in targets))
        run.atLeast(`rate relative to ${peer.name}`, ratioOf(myelin!, peer, 'perSecond'), targets[peer.name]!)
    }
    run.record(
      'resident memory',
      systems.map(({ name, pids }) => ({ name, samples: [{ megabytes: residentMegabytes(pids) }] }))
    )
  })
}

/** Compares one node with one of the last release. */
export async function lastRelease(run: Run): Promise<void> {
  const versions = [{ name: LAST_RELEASE, checkout: releaseServer(LAST_RELEASE) }, {}]
  const plain = [
    'source-1',
    'source-32',
    'aggregate-1',
    'aggregate-32',
    'replay',
    'classic-replay',
    'command-64',
    'append-1',
    'append-256',
    'classic-append-64',
    'bulk',
    'classic-bulk'
  ] as const
  for (const [tls, names] of [
    [false, plain],
    [true, ['command-256c-tls', 'append-256c-tls']]
  ] as const)
    await withSystems(
      versions.map(version => () => Myelin.start({ ...version, tls })),
      async systems => {
        for (const name of names) await compareSystems(run, systems, WORKLOADS[name], { warmUpSeconds: 2.5 })
      }
    )
}
