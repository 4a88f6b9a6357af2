import { spawn } from 'node:child_process'
import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { currentRuntime } from '../../../plugins/rocksdb/runtime.js'
import { EventClient } from '../../support/event-client.js'
import { repository } from '../../support/repository.js'
import { ServerProcess } from '../../support/server-process.js'
import { shippedServer } from '../../support/shipped-server.js'
import { BATCHES, corruptionChild } from './support/corruption-child.js'
import { openChild } from './support/open-child.js'
import { temporaryDirectory } from './support/state-stores.js'

t.setTimeout(300_000)

// Other files skip a binding that fails its probe. This one fails instead, on the platform where both must work.
const { arch, libc } = currentRuntime()
const skip = (arch !== 'x64' || libc !== 'glibc') && 'needs Linux on x64 with glibc'

t.test('a server runs on rocksdb if asked to, and then keeps it', { skip }, async t => {
  const engine = 'rocksdb'
  let server = await ServerProcess.start({ engine, properties: { 'myelin.storage.engine': engine } })
  t.teardown(() => server.remove())
  for (const [round, signal] of (['SIGTERM', 'SIGKILL', 'SIGTERM'] as const).entries()) {
    const events = new EventClient(server.address)
    await t.resolves(events.append('a', 2 * round, 2))
    events.close()
    await server.stop(signal)
    server = await ServerProcess.start({ engine, directory: server.directory })
  }
  t.match(server.output, 'state store opened engine="rocksdb ')
})

t.test(
  'rocksdb is rejected under a preloaded allocator, although it has passed a probe',
  { skip },
  async t => {
    const directory = await temporaryDirectory(t)
    t.match((await run([openChild, directory, 'rocksdb', 'write'])).output, /^opened rocksdb/)
    // The dynamic linker only warns if the library does not exist.
    const env = { LD_PRELOAD: 'libjemalloc.so.2' }
    t.match(await run([openChild, directory, 'rocksdb'], { env }), {
      code: 1,
      output: /refused: .*cannot run with the preloaded allocator libjemalloc\.so\.2/
    })
  }
)

t.test('an installation without RocksDB bindings stops instead of using LevelDB', { skip }, async t => {
  const checkout = await temporaryDirectory(t)
  shippedServer()
  for (const path of ['package.json', 'bin', 'dist/bundle', 'dist/engines/classic-level'])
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
  { skip },
  async t => {
    const directory = await temporaryDirectory(t)
    await run([openChild, directory, 'rocksdb', 'write'])
    t.equal((await run([corruptionChild, 'write-batches', directory, 'rocksdb'])).signal, 'SIGKILL')
    t.match((await run([openChild, directory, 'harperfast'])).output, /^opened @harperfast.* 1000 rows/)
    const findings: unknown = JSON.parse((await run([corruptionChild, 'read', directory, 'auto'])).output)
    t.has(findings, { rows: BATCHES, checkpoint: BATCHES, wrongValues: 0, corruptionReports: 0 })
    t.match((await run([openChild, directory, 'rocksdb'])).output, /^refused: .*is older than the RocksDB 11/)
  }
)

interface Outcome {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly output: string
}

function run(args: readonly string[], { cwd = repository, env = {} } = {}): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, {
      cwd,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'pipe', 'pipe']
    })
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
