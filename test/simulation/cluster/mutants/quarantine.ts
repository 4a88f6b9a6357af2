import type { ClusterMutant } from './mutants.js'

const QUARANTINE = 'src/cluster/replicas/quarantine'

/** Mutants that report or export too few of the events that only a quarantine entry has (ADR 74). */
export const QUARANTINE_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'comparison-by-token',
    description:
      "a member claims to have a quarantined event, although it has another history's event at that token",
    patches: [
      {
        file: `${QUARANTINE}/replica-comparer`,
        find: 'wanted.has(transactionKey(transaction))',
        replace: 'true'
      }
    ],
    invariant: 'last copy',
    with: ['lostPrimary'],
    isExclusive: true,
    seed: 1
  },
  {
    name: 'export-omits-event',
    description: 'an export from the quarantine omits the first of the events that it has counted',
    patches: [
      {
        file: `${QUARANTINE}/quarantine-manager`,
        find: 'yield selected;',
        replace: 'yield selected.slice(1);'
      }
    ],
    invariant: 'last copy',
    with: ['lostPrimary'],
    isExclusive: true,
    seed: 1
  }
]
