import t from 'tap'
import type { Patch } from '../simulation/cluster/mutants/patch-hook.js'
import { repository } from '../support/repository.js'
import { run } from './layers.js'

const HOOK = new URL('../simulation/cluster/mutants/patch-hook.js', import.meta.url)
const TESTS = 'dist/test/eventstore/streams/read-ahead.test.js'
const file = 'src/eventstore/features/streams/feed-reader'

/** Each omits one reason to drop the batches that a replay holds. `catcher` is the test that must be the first to fail. */
const MUTANTS: readonly (Patch & { readonly catcher: string })[] = [
  {
    file,
    find: 'batch.contentGeneration !== contentGeneration',
    replace: 'false',
    catcher: 'after a transformation'
  },
  { file, find: 'fromToken < store.firstToken()', replace: 'false', catcher: 'that retention has deleted' },
  { file, find: 'this.#expiry.schedule(HOLD_MS_MAX)', replace: '', catcher: 'only for a moment' }
]

for (const { catcher, ...patch } of MUTANTS)
  t.test(`a mutant without "${patch.find}" is caught`, async t => {
    const register = `import { register } from 'node:module'; register('${HOOK}', ${JSON.stringify({ data: [patch] })})`
    const args = [`--import=data:text/javascript,${encodeURIComponent(register)}`, TESTS]
    t.match(await run({ name: catcher, args, timeoutMs: 120_000, needs: TESTS }, repository), {
      isKilled: true,
      by: catcher
    })
  })
