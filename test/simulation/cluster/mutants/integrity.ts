import type { ClusterMutant } from './mutants.js'

/** Mutants of scrub, repair and fork detection. */
export const INTEGRITY_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'no-scrub',
    description: 'no scrub runs in the background',
    patches: [
      {
        file: 'src/eventstore/replica/integrity/scrubber',
        find: 'this.#nextPass.reschedule(FIRST_PASS_AFTER_MS)',
        replace: ''
      }
    ],
    invariant: 'accurate status',
    with: ['bitFlips'],
    seed: 7
  },
  {
    name: 'no-repair-from-members',
    description: 'a repair does not query the other members',
    patches: [
      {
        file: 'src/eventstore/replica/integrity/integrity-manager',
        find: ', ...detached, ...peers.records]',
        replace: ']'
      }
    ],
    invariant: 'liveness',
    with: ['bitFlips'],
    seed: 3
  },
  {
    name: 'status-ignores-corruption',
    description: 'the status is healthy although events have no intact replica',
    patches: [
      { file: 'src/cluster/health/problems', find: '...contexts.flatMap(corruptionIn),', replace: '' }
    ],
    invariant: 'accurate status',
    with: ['repairFromBackup'],
    seed: 4
  },
  {
    name: 'stale-file-accepted',
    description: 'a starting node accepts an event file from before a transformation',
    patches: [
      {
        file: 'src/storage/segments/recovery/segment-identity',
        find: ' && (file.version ?? 0) > (entry.version ?? 0)',
        replace: ''
      }
    ],
    invariant: 'erasure',
    with: ['staleFile'],
    seed: 10
  },
  {
    name: 'no-log-chain-check',
    description: "a member accepts Raft messages without comparing the sender's history with its own",
    patches: [
      { file: 'src/consensus/driver/group/group', find: 'forkGuard.intercept(message)', replace: 'false' }
    ],
    invariant: 'fork detection',
    with: ['diskRollback'],
    isExclusive: true,
    seed: 1
  },
  {
    name: 'no-transfer-proof',
    description: 'a member installs a transferred state without proof that it continues its own history',
    patches: [
      {
        file: 'src/consensus/driver/snapshots/snapshot-receiver',
        find: 'forkGuard.contradictsState(position)',
        replace: 'false'
      },
      {
        file: 'src/eventstore/replica/transfer/context-state-sink',
        find: 'if (last === undefined)',
        replace: 'if (true)'
      }
    ],
    with: ['diskRollback'],
    seed: 37
  }
]
