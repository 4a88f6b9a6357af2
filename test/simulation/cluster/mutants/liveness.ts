import type { ClusterMutant } from './mutants.js'

const TRANSFERS = 'src/consensus/transfer/transfer-manager'

/** Mutants that let a silent node block the others. Only the liveness phase can catch them, because they heal with the faults. */
export const LIVENESS_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'transfer-outlives-its-leader',
    description:
      "a member waits for a frozen leader's state transfer to time out, and refuses the next leader's",
    patches: [
      { file: TRANSFERS, find: 'request.obsoleteReason?.()', replace: 'undefined' },
      { file: TRANSFERS, find: 'this.#supersededBy(request.header)', replace: '[]' }
    ],
    invariant: 'quorum liveness',
    with: ['lagging'],
    isExclusive: true,
    seed: 23
  }
]
