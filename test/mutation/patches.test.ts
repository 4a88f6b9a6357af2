import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { CLUSTER_MUTANTS } from '../simulation/cluster/mutants/mutants.js'
import { applyPatch } from '../simulation/cluster/mutants/patch-hook.js'
import { repository } from '../support/repository.js'
import { CACHE_MUTANTS } from './cache-mutants.js'
import { MUTATIONS } from './mutations/index.js'
import { readCore, Sandbox } from './sandbox.js'

// Running the mutants takes far too long for every change. These tests only check that each still finds the text that it replaces.

t.test('every mutation of the Raft core matches the compiled code exactly once', async t => {
  for (const mutation of MUTATIONS)
    t.doesNotThrow(() => Sandbox.mutate(readCore(repository, mutation.file), mutation), mutation.name)
})

t.test('every mutant of the cluster simulator matches the compiled code exactly once', async t => {
  const read = (file: string) => readFileSync(join(repository, 'dist', `${file}.js`), 'utf8')
  for (const { name, patches } of CLUSTER_MUTANTS) {
    t.doesNotThrow(() => {
      const patched = new Map<string, string>()
      for (const patch of patches)
        patched.set(patch.file, applyPatch(patched.get(patch.file) ?? read(patch.file), patch))
    }, name)
  }
})

t.test('every mutant of a cache matches the compiled code exactly once', async t => {
  for (const patch of CACHE_MUTANTS)
    t.doesNotThrow(
      () => applyPatch(readFileSync(join(repository, 'dist', `${patch.file}.js`), 'utf8'), patch),
      patch.find
    )
})
