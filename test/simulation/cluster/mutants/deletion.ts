import type { ClusterMutant } from './mutants.js'

const PLAN = 'src/cluster/tiering/deletion-plan'

/** Mutants of time-based retention. */
export const DELETION_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'no-clock-hold',
    description: 'a single node trusts its clock right after it has jumped',
    patches: [{ file: PLAN, find: 'Math.min(retentionMs, STABILITY_WINDOW_MS_MAX)', replace: '0' }],
    invariant: 'last copy',
    with: ['deletion', 'earlyDeletion', 'clockSteps'],
    isExclusive: true,
    seed: 14
  },
  {
    name: 'dcb-reads-deleted',
    description: 'a DCB read that reaches deleted events returns the remaining ones instead of failing',
    patches: [
      { file: 'src/eventstore/features/dcb/dcb-reads', find: "deleted === 'fail'", replace: 'false' }
    ],
    invariant: 'complete reads',
    with: ['deletion', 'earlyDeletion', 'readDeleted'],
    isExclusive: true,
    seed: 12
  },
  {
    name: 'no-clock-quorum',
    description: 'the leader uses only its own clock to timestamp and delete events',
    patches: [
      { file: 'src/cluster/tiering/cluster-clock', find: 'majorityClockOffset(readings)', replace: 'own' }
    ],
    with: ['deletion', 'earlyDeletion', 'clockSteps', 'leadership'],
    isExclusive: true,
    seed: 3
  },
  {
    name: 'quiet-contexts-stay',
    description: 'the active segment of an idle context is never sealed, so its events never expire',
    patches: [{ file: PLAN, find: 'Number.isFinite(retentionMs) && isSealDue', replace: 'false' }],
    invariant: 'timely deletion',
    with: ['deletion', 'awaitExpiry'],
    seed: 5
  }
]
