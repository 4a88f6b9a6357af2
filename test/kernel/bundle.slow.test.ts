import { execFileSync, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { EventClient } from '../support/event-client.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { until } from '../support/until.js'

t.setTimeout(300_000)

// Outside the repository, so that Node cannot resolve `myelin` to the repository's tsc output.
const work = mkdtempSync(join(tmpdir(), 'myelin-bundle-'))
t.teardown(() => rmSync(work, { recursive: true, force: true }))

/** A fresh clone after `npm ci`. */
const clone = join(work, 'clone')
for (const name of ['bin', 'src', 'plugins', 'scripts', 'examples', 'package.json', 'tsconfig.json'])
  cpSync(join(repository, name), join(clone, name), { recursive: true })
symlinkSync(join(repository, 'node_modules'), join(clone, 'node_modules'))

const bundledMs = () => statSync(join(clone, 'dist/bundle/src/main.js')).mtimeMs

/** Runs `npm start` in the clone, with the arguments that `ServerProcess` passes to `myelin start`. */
async function npmStart(t: Test, properties: Record<string, string> = {}): Promise<ServerProcess> {
  const prefix = ['sh', '-c', 'shift 3 && exec npm start -- "$@"', 'sh']
  const env = { npm_config_update_notifier: 'false' }
  const server = await ServerProcess.start({ checkout: clone, directory: clone, prefix, env, properties })
  t.teardown(() => stop(server))
  return server
}

/** Stops the server and waits for its PID file to disappear, because npm may exit before the server does. */
async function stop(server: ServerProcess): Promise<void> {
  await server.stop()
  await until('the server has stopped', () => !existsSync(join(clone, 'AxonIQ.pid')))
}

/** Calls the greeter plugin. Also verifies that the server recognizes the plugin's `ServerError`. */
async function checkGreeter(t: Test, server: ServerProcess): Promise<void> {
  const client = new EventClient(server.address)
  await t.rejects(client.unary('/example.Greeter/Greet', Buffer.alloc(0)), {
    message: /\[AXONIQ-0001\] The name must be/
  })
  client.close()
}

function copyOfGreeter(name: string): string {
  const directory = join(work, name)
  cpSync(join(repository, 'examples/greeter'), directory, { recursive: true })
  return directory
}

t.test('without a bundle, the executable explains how to build one', async t => {
  const { status, stderr } = spawnSync(process.execPath, [join(clone, 'bin/myelin.cjs'), '--version'])
  t.equal(status, 1)
  t.match(String(stderr), 'run "npm ci && npm run bundle"')
})

t.test(
  'the first npm start needs no tsc output, even for a plugin without its own copy of myelin',
  async t => {
    const server = await npmStart(t, { 'myelin.plugins': `+${copyOfGreeter('mounted')}` })
    t.strictSame(readdirSync(join(clone, 'dist')).sort(), ['bundle', 'engines'])
    await checkGreeter(t, server)
    const client = new EventClient(server.address)
    await client.append('a', 0, 3)
    t.equal((await client.read(3)).length, 3)
    client.close()
    await server.waitFor(/Started AxonServer.*\n.*Dashboard: .*\n/, 20_000)
    t.equal(/Dashboard: (.*)/.exec(server.output)?.[1], `http://127.0.0.1:${server.httpPort}/`)
    const page = await fetch(`${server.url}/`, { headers: { accept: 'text/html' } })
    t.match(await page.text(), '<script')
  }
)

t.test(
  'a restart without changes reuses the bundle and loads a plugin that has its own copy of myelin',
  async t => {
    const plugin = copyOfGreeter('installed')
    for (const name of ['package.json', 'dist/bundle'])
      cpSync(join(clone, name), join(plugin, 'node_modules/myelin', name), { recursive: true })
    const beforeMs = bundledMs()
    await checkGreeter(t, await npmStart(t, { 'myelin.plugins': `+${plugin}` }))
    t.equal(bundledMs(), beforeMs)
  }
)

t.test('myelin/testing starts a kernel with built-in and third-party plugins', async t => {
  const program = `import { TestKernel } from 'myelin/testing'
    const kernel = await TestKernel.start({ plugins: ['tls', ${JSON.stringify(join(clone, 'examples/greeter'))}] })
    await kernel.stop()
    console.log('stopped')`
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', program], { cwd: clone })
  t.equal(String(output), 'stopped\n')
})

t.test('npm start picks up an edit, even in a file that is older than the bundle', async t => {
  const file = join(clone, 'src/cli/startup-messages.ts')
  writeFileSync(file, readFileSync(file, 'utf8').replace('message router', 'MESSAGE ROUTER'))
  utimesSync(file, 1, 1)
  t.match((await npmStart(t, { 'myelin.plugins': '+./examples/greeter' })).output, 'MESSAGE ROUTER')
})

t.test('npm start does not run the previous bundle if a source does not compile', async t => {
  writeFileSync(join(clone, 'src/cli/startup-messages.ts'), 'export function (')
  await t.rejects(npmStart(t), { message: /the server exited with 1.*startup-messages\.ts/s })
})
