import type { ClusterMutant } from './mutants.js'

/** Mutants of the checks that keep unintercepted writes out of a context's log. */
export const PLUGIN_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'stale-interceptors',
    description: 'the leader proposes a write that has passed other interceptors than the log requires',
    patches: [
      { file: 'src/eventstore/core/context-store', find: 'interceptedBy !== fence.key', replace: 'false' }
    ],
    invariant: 'intercepted writes',
    with: ['plugins'],
    seed: 2
  },
  {
    name: 'no-interceptor-fence',
    description: 'a write that was proposed just behind an activation is applied',
    patches: [
      {
        file: 'src/eventstore/core/interceptor-fence',
        find: 'epoch !== fence.epoch',
        replace: 'false'
      }
    ],
    invariant: 'intercepted writes',
    with: ['plugins', 'slowDisk'],
    seed: 52
  }
]
