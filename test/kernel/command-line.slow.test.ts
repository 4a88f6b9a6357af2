import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { runCommandLine, type StartRequest } from '../../src/cli/index.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'

const plugin = join(repository, 'test', 'kernel', 'fixtures', 'process')
const started = /Started AxonServer in \d+\.\d+ seconds \(process running for \d+\.\d+\)/

interface Outcome {
  readonly exitCode: number
  readonly printed: string
  readonly complaint: string
  readonly start: StartRequest | undefined
  readonly check: readonly [argv: readonly string[], file: string | undefined] | undefined
}

async function run(...argv: string[]): Promise<Outcome> {
  const outcome = { exitCode: 0, printed: '', complaint: '', start: undefined, check: undefined } as {
    -readonly [K in keyof Outcome]: Outcome[K]
  }
  outcome.exitCode = await runCommandLine(argv, {
    version: '1.2.3',
    print: text => {
      outcome.printed += text
    },
    printChunks: () => Promise.reject(new Error('no command in these tests streams its output')),
    printError: text => {
      outcome.complaint += text
    },
    runDemo: async () => 0,
    startServer: async request => {
      outcome.start = request
      return 7
    },
    checkServer: async (...check) => {
      outcome.check = check
      return { text: 'checked\n', report: {}, exitCode: 1 }
    },
    commands: [],
    showStatus: () => {},
    interruption: () => new AbortController().signal,
    findCommands: async () => []
  })
  return outcome
}

t.test('start passes every property to the server, and returns its exit code', async t => {
  const argv = ['--axoniq.axonserver.port=1', '-Dserver.port=2', '--flag']
  t.match(await run('start', ...argv), { exitCode: 7, start: { argv, explain: false }, complaint: '' })
  t.match(await run('start', '--a.b=c', '--explain', '--d'), {
    start: { argv: ['--a.b=c', '--d'], explain: true }
  })
})

t.test('rejects an argument that is not a property before starting', async t => {
  for (const argv of [['foo'], ['--a.b', 'c'], ['-x']]) {
    const { exitCode, complaint, start } = await run('start', ...argv)
    t.equal(exitCode, 64)
    t.match(complaint, /myelin start: unexpected argument .*Specify properties as --name=value/)
    t.equal(start, undefined)
  }
})

t.test('config check takes a file, properties, or both', async t => {
  const { exitCode, printed, check } = await run('config', 'check')
  t.strictSame([exitCode, printed, check], [1, 'checked\n', [[], undefined]])
  t.strictSame((await run('config', 'check', 'a.properties')).check, [[], 'a.properties'])
  t.match(await run('config', 'check', '--a=b', 'a.yml'), { check: [['--a=b'], 'a.yml'] })
  t.match(await run('config', 'check', '--a=b'), { check: [['--a=b'], undefined] })
  t.match(await run('config', 'check', 'a', 'b'), { exitCode: 64, complaint: /unexpected argument b/ })
})

t.test('an unknown command or option gives a clear error and exit code 64', async t => {
  t.match(await run('strat'), {
    exitCode: 64,
    complaint: /unknown command 'strat'\n\(Did you mean start\?\)/
  })
  for (const options of [[], ['-h', 'x'], ['--help']]) {
    const { exitCode, printed, complaint } = await run('regsiter-node', ...options)
    t.equal(exitCode, 64)
    t.equal(printed, '')
    t.match(complaint, /unknown command 'regsiter-node'\n\(Did you mean register-node\?\)/)
  }
  t.match(await run('config', 'chekc'), { exitCode: 64, complaint: /unknown command 'chekc'/ })
  t.match(await run('--axoniq.axonserver.port=1'), { exitCode: 64, complaint: /unknown option/ })
})

t.test('version and help exit with code 0', async t => {
  t.match(await run('--version'), { exitCode: 0, printed: '1.2.3\n' })
  t.match(await run('help'), { exitCode: 0, printed: /start.*\n.*demo.*\n(.*\n)?.*config/ })
  t.match(await run(), { exitCode: 0, printed: /Usage: myelin/ })
  t.match(await run('-h'), { exitCode: 0, printed: /Usage: myelin/ })
  t.match(await run('register-node', '--help'), { exitCode: 0, printed: /Usage: myelin register-node/ })
  t.match(await run('help', 'start'), { exitCode: 0, printed: /--explain/ })
})

function launch(
  t: Test,
  mode: string,
  properties: Record<string, string> = {},
  directory?: string
): ServerProcess {
  const server = ServerProcess.launch({
    properties: { 'myelin.plugins': plugin, 'test.mode': mode, ...properties },
    ...(directory !== undefined && { directory })
  })
  t.teardown(async () => {
    if (server.exitCode === null) await server.stop('SIGKILL')
    await server.remove()
  })
  return server
}

t.test('logs when the server is ready, and removes the PID file on shutdown', async t => {
  const server = launch(t, 'good')
  await server.waitFor(started, 20_000)
  t.match(server.output, /^Myelin \d+\.\d+\.\d+(-[\w.]+)?, .*\n/, 'the banner comes first')
  t.match(server.output, /INFO .* io.axoniq.axonserver.AxonServer +: Started AxonServer/)
  t.match(server.output, /threads=16/, 'the thread pool is sized before its first use')
  const pidFile = join(server.directory, 'AxonIQ.pid')
  t.equal(readFileSync(pidFile, 'utf8').trim(), `${server.pid}@${hostname()}`)
  t.equal(await server.stop(), 0)
  await says(t, server, /: stopping\n/)
  t.notOk(existsSync(pidFile))
})

t.test(
  'Fatal exits the process immediately and reports the reason even if the console is backed up',
  async t => {
    const server = launch(t, 'ends-the-process', { 'logging.file.name': 'server.log' })
    t.equal(await server.exited, 99)
    await says(t, server, /the moon has fallen \(no orbit\)/)
    t.notMatch(server.output, /went on|stopping/)
    const log = readFileSync(join(server.directory, 'server.log'), 'utf8')
    t.match(log, /ERROR .*the moon has fallen/)
    t.match(log, /WARN .*myelin.plugins omits built-in plugins: add clients,grpc,/)
  }
)

t.test('replaces a stale PID file and logs a warning', async t => {
  const directory = testDirectory(t, { run: { 'AxonIQ.pid': '4711@elsewhere' } })
  const server = launch(t, 'good', { 'axoniq.axonserver.pid-file-location': './run' }, directory)
  await server.waitFor(started, 20_000)
  t.match(server.output, /WARN .*replacing existing PID file.*4711@elsewhere/)
  const pidFile = join(directory, 'run', 'AxonIQ.pid')
  t.match(readFileSync(pidFile, 'utf8'), `${server.pid}@`)
  writeFileSync(pidFile, '4712@elsewhere')
  t.equal(await server.stop('SIGINT'), 0)
  t.ok(existsSync(pidFile), "another server's PID file is not removed")
})

t.test('the banner can be disabled, and is not printed between JSON records', async t => {
  const off = launch(t, 'good', { 'spring.main.banner-mode': 'off' })
  const json = launch(t, 'good', { 'logging.format': 'json' })
  await Promise.all([off.waitFor(started, 20_000), json.waitFor(started, 20_000)])
  t.notMatch(off.output, /^Myelin/m)
  await Promise.all([off.stop(), json.stop()])
  for (const line of json.output.trim().split('\n')) t.doesNotThrow(() => JSON.parse(line))
})

t.test('a failed startup exits with code 1, prints a complete message and leaves no PID file', async t => {
  const server = launch(t, 'fails-in-start')
  t.equal(await server.exited, 1)
  await says(
    t,
    server,
    /\[KERNEL_START_FAILED\] Plugin process failed to start: the moon is full\. Fix the cause/
  )
  t.notMatch(server.output, started)
  t.notOk(existsSync(join(server.directory, 'AxonIQ.pid')))
})

t.test('a signal during startup cancels it with exit code 0', async t => {
  const server = launch(t, 'starts-forever')
  await server.waitFor(/: starting/, 20_000)
  t.equal(await server.stop(), 0)
  await says(t, server, /startup cancelled/)
})

t.test('a second signal exits the process immediately', async t => {
  const server = launch(t, 'stops-forever')
  await server.waitFor(started, 20_000)
  const stopping = server.stop('SIGTERM')
  await server.waitFor(/: stopping/, 5000)
  t.equal(await server.stop('SIGINT'), 130)
  await stopping
})

t.test('a plugin that fails to stop is reported in the log and by the exit code', async t => {
  const server = launch(t, 'fails-in-stop')
  await server.waitFor(started, 20_000)
  t.equal(await server.stop(), 1)
  await says(t, server, /ERROR .*failed to stop plugin.*KERNEL_STOP_FAILED.*the disk is gone/s)
})

t.test('an uncaught error is reported and exits the process with code 70', async t => {
  const thrown = launch(t, 'throws-later')
  const rejected = launch(t, 'rejects-later')
  t.same(await Promise.all([thrown.exited, rejected.exited]), [70, 70])
  await says(t, thrown, /uncaughtException: SyntaxError/)
  await says(t, thrown, /ERROR .*exiting because of an unexpected error/)
  await says(t, rejected, /unhandledRejection: Error: nobody waits/)
})

/** Waits for matching output, which may arrive after the process has exited. */
async function says(t: Test, server: ServerProcess, pattern: RegExp): Promise<void> {
  const endMs = Date.now() + 5000
  while (!pattern.test(server.output) && Date.now() < endMs)
    await new Promise(resolve => setTimeout(resolve, 10))
  t.match(server.output, pattern)
}
