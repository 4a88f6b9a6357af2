import type { ClusterMutant } from './mutants.js'

/** Mutants that let the read cache serve what a transformation has replaced. */
export const READ_CACHE_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'cache-not-invalidated',
    description: 'the cached events of a segment stay valid when a new version replaces it',
    patches: [
      { file: 'src/storage/segments/lifecycle/segment-versions', find: 'cache.invalidate()', replace: '' },
      // The new version has an id of its own, as a second line of defense.
      {
        file: 'src/storage/segments/read/cached-reader',
        find: 'use(segment.cacheId',
        replace: 'use(segment.oldId ?? segment.cacheId'
      },
      {
        file: 'src/storage/segments/segment-list',
        find: 'this.replacements++',
        replace: 'this.replacements++; next.oldId = old.cacheId'
      }
    ],
    invariant: 'erasure',
    with: ['transformations'],
    isExclusive: true,
    seed: 1
  }
]
