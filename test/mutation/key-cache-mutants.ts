import type { Patch } from '../simulation/cluster/mutants/patch-hook.js'

const PLUGIN_STATE = 'src/eventstore/features/plugins/plugin-state'

/** Each omits one invalidation of the cached encryption keys. `catcher` is the test in `key-cache.test.ts` that must be the first to fail. */
export const KEY_CACHE_MUTANTS: readonly (Patch & { readonly catcher: string })[] = [
  { file: PLUGIN_STATE, find: 'if (!ifAbsent)', replace: 'if (false)', catcher: 'a shred removes the key' },
  {
    file: PLUGIN_STATE,
    find: 'of this.#watches.keys())',
    replace: 'of [])',
    catcher: 'a node that learns of a shred by a state transfer'
  },
  {
    file: 'plugins/add-ons/encryption/key-cache',
    find: 'this.#clear(section);',
    replace: '',
    catcher: 'a shred removes the key'
  },
  {
    file: 'plugins/add-ons/encryption/key-cache',
    find: '!this.#sections.has(section) ||',
    replace: '',
    catcher: 'a key that is shredded while it is being read'
  }
]
