// The core needs no add-on (ADR 72). These tests build and run a copy of the product that has none.
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Security } from '../cluster/processes/security.js'
import { missingProgram, reportChecks, run, succeed } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runInProcess } from '../support/command-line.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { until } from '../support/until.js'

const NAMES = ['a', 'b', 'c']
const DEADLINE_MS = 300_000

// Outside the repository, so that nothing can resolve to one of its files.
const checkout = mkdtempSync(join(tmpdir(), 'myelin-core-'))
const security = new Security()
const nodes = new ClusterProcesses(security.properties)
t.teardown(async () => {
  await nodes.remove()
  security.remove()
  rmSync(checkout, { recursive: true, force: true })
})

const SOURCES = ['bin', 'src', 'plugins', 'scripts', 'examples', 'packages/client/package.json']
for (const name of [...SOURCES, 'LICENSE', 'package.json', 'tsconfig.json'])
  cpSync(join(repository, name), join(checkout, name), { recursive: true })
rmSync(join(checkout, 'plugins/add-ons'), { recursive: true })
symlinkSync(join(repository, 'node_modules'), join(checkout, 'node_modules'))

const myelin = (...args: string[]) =>
  run([process.execPath, join(checkout, 'bin/myelin.cjs'), ...args], {
    cwd: checkout,
    deadlineMs: DEADLINE_MS
  })
const asOperator = (node: string) => [
  ...['-S', `https://localhost:${nodes.server(node).httpPort}`],
  ...['--cacert', security.authorityFile, '-t', security.operator.token!]
]

await t.test('the product compiles and builds', t =>
  t.resolves(succeed(['npm', 'run', 'build'], { cwd: checkout, deadlineMs: DEADLINE_MS }))
)

await t.test('three nodes form a cluster with TLS and access control', async t => {
  const properties = await nodes.autocluster('a')
  const start = (name: string) =>
    nodes.start(name, { checkout, properties: { ...properties, 'axoniq.axonserver.tags.zone': name } })
  await Promise.all(NAMES.map(start))
  t.match(nodes.server('a').output, /loaded built-in plugins plugins=(?!.*(backup|dashboard|search))/)
  await until('all nodes are members of a healthy cluster', async () => {
    const { output } = await myelin('contexts', ...asOperator('c'))
    const isFormed = output.split('[PRIMARY]').length - 1 === 2 * NAMES.length
    return isFormed && (await myelin('status', ...asOperator('c'))).code === 0
  })
  t.match(await myelin('contexts', ...asOperator('c').slice(0, -2)), { output: /AXONIQ-1000/ })
})

t.test(
  'it serves the Java connector',
  { skip: missingProgram('java', 'mvn', 'keytool') ?? false },
  async t => {
    const trustStore = join(checkout, 'trusted.p12')
    const password = 'not-a-secret'
    const keytool = ['keytool', '-importcert', '-noprompt', '-file', security.authorityFile]
    await succeed([...keytool, '-keystore', trustStore, '-storepass', password], { deadlineMs: DEADLINE_MS })
    const java = new ClientProgram([
      'java',
      ...JAVA_OPTIONS,
      `-Djavax.net.ssl.trustStore=${trustStore}`,
      `-Djavax.net.ssl.trustStorePassword=${password}`,
      `-Dtoken=${security.client.token}`,
      `-Dzones=${NAMES}`,
      ...['-cp', await javaProject('connector', '2025.2.1'), 'myelin.compat.Main'],
      ...['localhost', `${nodes.server('b').grpcPort}`]
    ])
    t.teardown(() => java.kill())
    for (const mode of ['append 100', 'verify 100', 'messages']) java.send(mode)
    reportChecks(t, await java.end(DEADLINE_MS), 16)
    const hadClients = (name: string) => /\b(handling|answers-.|asking)-\d/.test(nodes.server(name).output)
    t.strictSame(NAMES.filter(hadClients), NAMES, 'the messages have crossed nodes')
  }
)

await t.test('a request for a missing add-on gets an error that says so', async t => {
  t.match(await myelin('backup', 'list'), { code: 64, output: /unknown command 'backup'.*\n.*add-on/s })
  // The product's own command line has the add-ons.
  t.match(await runInProcess(['backup', 'list', ...asOperator('a')]), { errors: /the add-on backup/ })
  t.match(await runInProcess(['events', ...asOperator('a')]), { errors: /add-ons rest-messages and search/ })

  const refusal = async (properties: Record<string, string>) => {
    const server = ServerProcess.launch({ checkout, properties })
    t.teardown(() => server.remove())
    await server.waitFor(/Started AxonServer/, DEADLINE_MS).catch(() => {})
    t.equal(server.exitCode, 1)
    return server.output
  }
  t.match(await refusal({ 'myelin.plugins': '+webhook' }), /Plugin webhook was not found.*add-ons/)
  t.match(
    await refusal({ 'axoniq.axonserver.enterprise.oauth2.enabled': 'true' }),
    /anyone would have access/
  )
  t.match(await myelin('config', 'check', '--myelin.backup.schedule=0 3 * * *'), {
    code: 1,
    output: /myelin\.backup\.schedule/
  })
})

t.test('a new add-on needs only its own directory', async t => {
  const directory = join(checkout, 'plugins/add-ons/hello')
  mkdirSync(directory, { recursive: true })
  const manifest = { type: 'module', myelin: { commands: { hello: './command.js' } } }
  writeFileSync(join(directory, 'package.json'), JSON.stringify(manifest))
  writeFileSync(
    join(directory, 'command.ts'),
    "export default { summary: 'greet', isLocal: true, run: async () => 'Hello\\n' }"
  )
  await succeed(['npm', 'run', 'bundle'], { cwd: checkout, deadlineMs: DEADLINE_MS })
  t.match(await myelin('hello'), { code: 0, output: /^Hello$/m })
  t.match(await myelin('help'), { code: 0, output: /Plugins:\n( .*\n)* +hello .*greet/ })
})
