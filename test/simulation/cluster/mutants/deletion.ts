import type { ClusterMutant } from './mutants.js'

const PLAN = 'src/cluster/tiering/deletion-plan'

/** Deletion by age. */
export const DELETION_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'quiet-contexts-stay',
    description: 'the active segment of a quiet context is never sealed, so its events never expire',
    patches: [{ file: PLAN, find: 'Number.isFinite(keptMs) && isSealDue', replace: 'false' }],
    rule: 'timely deletion',
    with: ['deletion', 'awaitExpiry'],
    seed: 1
  }
]
