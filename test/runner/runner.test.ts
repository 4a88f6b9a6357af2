import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repository } from '../support/repository.js'
import { readReport } from './report.js'
import { isSlow, shareOf } from './test-kinds.js'

t.test('top-level tests are counted, and failures keep their diagnostics', async t => {
  const failure = '    not ok 1 - inner\n      ---\n      found: 2\n      ...\n'
  const output = `    ok 1 - inner\nok 1 - a\nok 2 - b # SKIP no Java\n${failure}not ok 3 - c\n1..3\n`
  t.same(readReport(output, 1), {
    passed: 1,
    failed: 1,
    skipped: ['b # SKIP no Java'],
    details: `${failure}not ok 3 - c\n`
  })
})

t.test('a file that crashes, is killed or exits early counts as failed', async t => {
  t.equal(readReport('ok 1 - a\n1..1\n', 0).failed, 0)
  t.match(readReport('', 1, 'SyntaxError'), { failed: 1, details: 'SyntaxError' })
  t.equal(readReport('ok 1 - a\n1..1\n', null).failed, 1)
  t.equal(readReport('ok 1 - a\n', 0).failed, 1)
})

t.test('every file belongs to exactly one shard', async t => {
  const files = ['a', 'b', 'c', 'd', 'e']
  t.same(
    ['1/3', '2/3', '3/3'].map(shard => shareOf(files, shard)),
    [['a', 'd'], ['b', 'e'], ['c']]
  )
  for (const shard of ['0/3', '4/3', '2', 'a/b']) t.throws(() => shareOf(files, shard), /must look like/)
})

t.test('the files that the gate leaves out exist, and are slow', async t => {
  const deferred = readFileSync(join(repository, '.ci/deferred'), 'utf8').match(/^[^#\n].*/gm) ?? []
  t.same(
    deferred.filter(file => !isSlow(file) || !existsSync(join(repository, file))),
    []
  )
})

t.test('a guarded process exits when its test is killed', { timeout: 60_000 }, async t => {
  const program = `
    import { spawn } from 'node:child_process'
    import { killOnExit } from ${JSON.stringify(new URL('../support/process-guard.js', import.meta.url))}
    killOnExit(spawn('sleep', ['120'], { detached: true, stdio: 'inherit' }))
    process.kill(process.pid, 'SIGKILL')`
  const test = spawn(process.execPath, ['--input-type=module', '--eval', program])
  // The pipes close only once `sleep` has exited too.
  t.same(await once(test, 'close'), [null, 'SIGKILL'])
})
