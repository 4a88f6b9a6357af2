import t from 'tap'
import { CLUSTER_STEPS } from './cluster/cluster-config.js'
import { runSeed, type SeedRequest } from './run-set.js'
import { reproCommand } from './shrink.js'

// A few fixed seeds at each level, so that `npm test` catches a change that breaks the simulator or a basic invariant.
const RUNS: readonly SeedRequest[] = [
  ...[1, 2, 3, 4, 5].map(seed => ({ level: 'core' as const, seed, steps: 600 })),
  { level: 'node', seed: 1, steps: 150, storage: 'store' },
  { level: 'cluster', seed: 1, steps: CLUSTER_STEPS }
]

t.test('a few seeds at each level violate no invariant', async t => {
  for (const request of RUNS) t.equal((await runSeed(request)).failure, undefined, reproCommand(request))
})
