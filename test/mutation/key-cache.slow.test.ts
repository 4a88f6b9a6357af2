import t from 'tap'
import { repository } from '../support/repository.js'
import { KEY_CACHE_MUTANTS } from './key-cache-mutants.js'
import { run } from './layers.js'

const HOOK = new URL('../simulation/cluster/mutants/patch-hook.js', import.meta.url)
const TESTS = 'dist/test/plugins/add-ons/encryption/key-cache.test.js'

for (const { catcher, ...patch } of KEY_CACHE_MUTANTS)
  t.test(`a mutant without "${patch.find}" is caught`, async t => {
    const register = `import { register } from 'node:module'; register('${HOOK}', ${JSON.stringify({ data: [patch] })})`
    const args = [`--import=data:text/javascript,${encodeURIComponent(register)}`, TESTS]
    const result = await run({ name: catcher, args, timeoutMs: 120_000, needs: TESTS }, repository)
    t.match(result, { isKilled: true, by: catcher })
  })
