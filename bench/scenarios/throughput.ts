import { LAST_RELEASE, releaseServer } from '../../test/upgrade/last-release.js'
import { ratioOf, type Schedule } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { residentMegabytes } from '../measuring/usage.js'
import { select } from '../options.js'
import { ETCD } from '../systems/etcd.js'
import { Myelin } from '../systems/myelin.js'
import { NATS } from '../systems/nats.js'
import { installed, type Peer } from '../systems/peer.js'
import { POSTGRESQL } from '../systems/postgresql.js'
import { type System, withSystems } from '../systems/system.js'
import { UMADB } from '../systems/umadb.js'
import { compareSystems, WORKLOADS } from '../workloads.js'

const ROWS = {
  ...WORKLOADS,
  'append-64-follower': {
    ...WORKLOADS['append-64'],
    title: `${WORKLOADS['append-64'].title}, via a follower`,
    nodes: [1]
  }
}
type RowName = keyof typeof ROWS

/** The rows to measure, each with the lowest acceptable ratio of Myelin's rate to that of each peer that has a target. */
type Targets = { readonly [row in RowName]?: Readonly<Record<string, number>> }

/** A classic context writes a checkpoint every few seconds of these loads. A shorter round would measure whether it contains one. */
const LONG_ROUNDS: { readonly [row in RowName]?: Partial<Schedule> } = {
  'classic-append-64': { seconds: 8 },
  'classic-bulk': { seconds: 4 }
}

export function oneNode(run: Run): Promise<void> {
  return compareWithPeers(run, 1, [UMADB, POSTGRESQL, NATS], {
    'source-1': { PostgreSQL: 1 },
    'source-32': { UmaDB: 1, PostgreSQL: 1.5 },
    replay: { UmaDB: 1.5 },
    'command-1': {},
    'command-64': { NATS: 0.75 },
    'command-256': { NATS: 0.75 },
    'command-64c': {},
    'append-1': { NATS: 1, PostgreSQL: 0.85 },
    'append-64': {},
    'append-256': {},
    'append-64c': {},
    'update-1': { PostgreSQL: 1 },
    'update-64': {},
    bulk: {}
  })
}

export function threeNodes(run: Run): Promise<void> {
  return compareWithPeers(run, 3, [NATS, ETCD], {
    'append-1': { NATS: 1, etcd: 1.2 },
    'append-64': { NATS: 1.5, etcd: 1.5 },
    'append-64-follower': {},
    'append-256': { NATS: 1.2, etcd: 2.5 },
    'append-256c': { NATS: 0.8 },
    'update-64': {},
    bulk: {}
  })
}

async function compareWithPeers(
  run: Run,
  nodes: number,
  peers: readonly Peer[],
  rows: Targets
): Promise<void> {
  const selected = select(Object.keys(rows) as RowName[], run.overrides.rows)
  const starts = [() => Myelin.start({ nodes, contexts: ['default'] }), ...installed(run, peers, nodes)]
  await withSystems<System, void>(starts, async systems => {
    for (const row of selected) {
      const targets = rows[row]!
      const [myelin, ...others] = await compareSystems(run, systems, ROWS[row])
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
    'update-1',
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
        for (const name of names)
          await compareSystems(run, systems, WORKLOADS[name], { warmUpSeconds: 2.5, ...LONG_ROUNDS[name] })
      }
    )
}
