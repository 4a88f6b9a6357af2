import type { Patch } from '../simulation/cluster/mutants/patch-hook.js'

/** Omits one invalidation of a cache. */
export interface CacheMutant extends Patch {
  /** The test file, without `test/` and `.test.ts`. */
  readonly tests: string
  /** A part of the name of the test in it that must be the first to fail. */
  readonly catcher: string
}

type Edit = readonly [find: string, replace: string, catcher: string]

function mutantsOf(file: string, tests: string, edits: readonly Edit[]): CacheMutant[] {
  return edits.map(([find, replace, catcher]) => ({ file, tests, find, replace, catcher }))
}

const KEY_CACHE = 'plugins/add-ons/encryption/key-cache'
const ENTITY_CACHE = 'client/entity-cache.slow'

export const CACHE_MUTANTS: readonly CacheMutant[] = [
  ...mutantsOf('src/eventstore/features/plugins/plugin-state', KEY_CACHE, [
    ['if (!ifAbsent)', 'if (false)', 'a shred removes the key'],
    ['of this.#watches.keys())', 'of [])', 'a node that learns of a shred by a state transfer']
  ]),
  ...mutantsOf(KEY_CACHE, KEY_CACHE, [
    ['this.#clear(section);', '', 'a shred removes the key'],
    ['!this.#sections.has(section) ||', '', 'a key that is shredded while it is being read']
  ]),
  ...mutantsOf('src/eventstore/features/streams/feed-reader', 'eventstore/streams/read-ahead', [
    ['batch.contentGeneration !== contentGeneration', 'false', 'after a transformation'],
    ['fromToken < store.firstToken()', 'false', 'that retention has deleted'],
    ['this.#expiry.schedule(HOLD_MS_MAX)', '', 'only for a moment']
  ]),
  ...mutantsOf('src/eventstore/features/dcb/index/shared-term-filter', 'eventstore/dcb/tag-index.slow', [
    ['for await (', 'table.sharedFilter = this; for await (', 'only once that has all its terms'],
    ['return this.#isClosed ||', 'return', 'leaves its memory to the other contexts']
  ]),
  ...mutantsOf('src/eventstore/features/dcb/index/tag-index', 'eventstore/dcb/tag-index.slow', [
    ['table.sharedFilter = undefined;', ';', 'does not fill up with the tags that retention has deleted']
  ]),
  ...mutantsOf('src/client/events/decision-run', ENTITY_CACHE, [
    ['generation: basis?.generation.id', 'generation: undefined', 'appends without reading'],
    ['cache.end(basis);', ';', 'an append names the generation'],
    ['generation: known,', "generation: known && '',", 'a read notices the end of the generation'],
    ["(known === '' && empty.generation.id !== '')", 'false', 'a first read that is overtaken']
  ]),
  ...mutantsOf('src/client/events/events', ENTITY_CACHE, [
    ['this.#services.cache?.clear()', '{}', 'erased data decides nothing']
  ]),
  ...mutantsOf('src/client/events/entity-cache', ENTITY_CACHE, [
    ['entity === undefined || this.#hasExpired(entity)', 'entity === undefined', 'an entity expires'],
    ['if (this.#hasExpired(entity))', 'if (false)', 'an entity expires']
  ])
]
