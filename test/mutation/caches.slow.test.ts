import t from 'tap'
import { repository } from '../support/repository.js'
import { CACHE_MUTANTS } from './cache-mutants.js'
import { run } from './layers.js'

const HOOK = new URL('../simulation/cluster/mutants/patch-hook.js', import.meta.url)

for (const { tests, catcher, ...patch } of CACHE_MUTANTS)
  t.test(`a mutant of ${patch.file} without "${patch.find}" is caught`, async t => {
    const register = `import { register } from 'node:module'; register('${HOOK}', ${JSON.stringify({ data: [patch] })})`
    const file = `dist/test/${tests}.test.js`
    const args = [`--import=data:text/javascript,${encodeURIComponent(register)}`, file]
    const result = await run({ name: catcher, args, timeoutMs: 120_000, needs: file }, repository)
    t.match(result, { isKilled: true, by: catcher })
  })
