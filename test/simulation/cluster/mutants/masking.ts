import type { ClusterMutant } from './mutants.js'

/** Mutants of the rules for masking tagged events. */
export const MASKING_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'mask-renames',
    description: 'a masked event gets the name of a deleted classic event',
    patches: [
      {
        file: 'src/eventstore/features/transformations/event-change',
        find: 'toDcbEvent(replacement, { keepsEmptyVersion: true })',
        replace: 'toDcbEvent(withContent(replacement, EMPTY_PAYLOAD))'
      }
    ],
    invariant: 'stable conditions',
    with: ['transformations', 'earlyDeletion'],
    seed: 1
  },
  {
    name: 'erasure-skips-dcb-snapshots',
    description: 'a compaction leaves deleted DCB snapshots in the state store',
    patches: [
      {
        file: 'src/eventstore/features/keyed-snapshots/keyed-snapshot-feature',
        find: 'eventKeyKinds:',
        replace: 'ignored:'
      }
    ],
    invariant: 'erasure',
    with: ['transformations', 'earlyDeletion'],
    seed: 12
  }
]
