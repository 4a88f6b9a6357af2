import { spawn } from 'node:child_process'
import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repository } from '../../support/repository.js'
import { ServerProcess } from '../../support/server-process.js'
import { shippedServer } from '../../support/shipped-server.js'
import { BATCHES, corruptionChild } from './support/corruption-child.js'
import { openChild } from './support/open-child.js'
import { reasonToSkip, temporaryDirectory } from './support/state-stores.js'

t.setTimeout(300_000)

const skip = (await reasonToSkip(t, 'harperfast')) ?? false
const node20 = process.env.MYELIN_TEST_NODE_20

t.test('a configured binding that does not work on this Node version is rejected', { skip }, async t => {
  const { code, output } = await run([openChild, await temporaryDirectory(t), 'rocksdb'])
  t.equal(code, 1)
  t.match(output, /^refused: myelin\.storage\.engine=rocksdb does not work with Node 2\d/)
})

t.test('an installation that lacks the RocksDB binding stops instead of using LevelDB', { skip }, async t => {
  // This is what `npm ci` on Node 20 leaves: the bundle and its engines, but no `@harperfast/rocksdb-js`.
  const checkout = await temporaryDirectory(t)
  shippedServer()
  for (const path of ['package.json', 'bin', 'dist/bundle', 'dist/engines'])
    cpSync(join(repository, path), join(checkout, path), { recursive: true })

  const server = ServerProcess.launch({ checkout })
  t.teardown(() => server.remove())
  await t.rejects(server.waitFor(/Started AxonServer/, 60_000), /exited with 1/)
  const advice = /run "npm ci" in a clone.*@harperfast\/rocksdb-js is not installed/
  t.match(server.output, advice)
  const check = await run([join(checkout, 'bin', 'myelin.cjs'), 'config', 'check'], { cwd: server.directory })
  t.match(check, { code: 1, output: advice }, 'config check reports it too')
  t.same(readdirSync(join(server.directory, 'data', 'state')), [])
})

t.test(
  'harperfast reads the tables and the log of a killed rocksdb process, and the upgrade is irreversible',
  { skip: skip || (node20 === undefined && 'set MYELIN_TEST_NODE_20 to a Node 20 executable') },
  async t => {
    const directory = await temporaryDirectory(t)
    const onNode20 = { executable: node20! }
    await run([openChild, directory, 'rocksdb', 'write'], onNode20)
    t.equal((await run([corruptionChild, 'write-batches', directory, 'rocksdb'], onNode20)).signal, 'SIGKILL')
    t.match((await run([openChild, directory, 'auto'])).output, /^opened @harperfast.* 1000 rows/)
    const findings: unknown = JSON.parse((await run([corruptionChild, 'read', directory, 'auto'])).output)
    t.has(findings, { rows: BATCHES, checkpoint: BATCHES, wrongValues: 0, corruptionReports: 0 })
    const back = await run([openChild, directory, 'rocksdb'], onNode20)
    t.match(back.output, /^refused: .*is older than the RocksDB 11/)
  }
)

interface Outcome {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly output: string
}

function run(
  args: readonly string[],
  { executable = process.execPath, cwd = repository } = {}
): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const child = spawn(executable, args, { cwd, stdio: ['ignore', 'pipe', 'pipe'] })
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text
      })
    }
    child.on('error', reject)
    child.on('close', (code, signal) => resolve({ code, signal, output }))
  })
}
