import { execFile, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { CommandResponse } from '../../src/wire/generated/command.js'
import { Event } from '../../src/wire/generated/event.js'
import { decodeMessage, wrapMessage } from '../../src/wire/index.js'
import { connect, exchange } from '../plugins/grpc/fixture.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { EventClient, testEvent } from '../support/event-client.js'
import { freePorts } from '../support/free-ports.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'

const PACKAGE = '/io.axoniq.axonserver.grpc'
const [servicePort] = await freePorts(1)
const page = readFileSync(join(repository, 'docs/plugins.md'), 'utf8').replaceAll('9000', `${servicePort}`)
const directory = mkdtempSync(join(tmpdir(), 'myelin-recipes-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

/** Follows one section of the guide: saves its files, starts its programs, and checks the output of its commands. */
async function follow(t: Test, title: string): Promise<ServerProcess> {
  const section = save(title)
  const [, script] = /^node (\S+)$/m.exec(section) ?? []
  if (script !== undefined) {
    const service = spawn(process.execPath, [script], { cwd: directory })
    t.teardown(() => void service.kill())
    await until('the service listens', () =>
      fetch(`http://localhost:${servicePort}`).then(
        () => true,
        () => false
      )
    )
  }
  const options = /^myelin start --(.*)/m.exec(section)![1]!.split(' --')
  const server = await ServerProcess.start({
    directory,
    properties: Object.fromEntries(options.map(option => option.split('=')))
  })
  t.teardown(() => server.stop())
  for (const [, line, expected] of section
    .replaceAll('8024', `${server.httpPort}`)
    .matchAll(/^\$ (.*)\n(.*)/gm))
    t.equal(await outputOf(line!), expected, line!)
  return server
}

function save(title: string): string {
  const section = page.split(/^#+ /m).find(text => text.startsWith(`${title}\n`))!
  for (const [, name, text] of section.matchAll(/Save this as `(\S+)`:\n\n```\w+\n(.*?)```/gs))
    writeFileSync(join(directory, name!), text!)
  return section
}

async function outputOf(line: string): Promise<string> {
  const [program, ...args] = line.split(' ')
  if (program === 'myelin') return (await runMyelin(args, directory)).output.trim()
  const headers = Object.fromEntries([...line.matchAll(/-H '(.*?): (.*?)'/g)].map(match => match.slice(1)))
  return (await fetch(`http://${args.at(-1)}`, { headers })).text()
}

/** Appends an event, and returns the metadata that a reader gets. */
async function storedMetaData(t: Test, { grpcPort }: ServerProcess, aggregate: string, headers = {}) {
  const session = connect(t, grpcPort)
  const call = (method: string, message: Buffer) =>
    exchange(session, `${PACKAGE}.event.EventStore/${method}`, [message], headers)
  t.match(await call('AppendEvent', testEvent(aggregate, 0)), { status: /^0$/ })
  const { messages } = await call('ListAggregateEvents', wrapMessage(1, Buffer.from(aggregate)))
  const { metaData } = decodeMessage(Event, messages[0]!)
  return Object.fromEntries(Object.entries(metaData).map(([key, { data }]) => [key, data?.value]))
}

t.test('the recipe for a page works', async t => {
  await follow(t, 'A page')
})

t.test('the recipe for a finding and a metric works', async t => {
  const { url } = await follow(t, 'A finding and a metric')
  const metrics = async () => (await fetch(`${url}/actuator/prometheus`)).text()
  await until('the finding is reported', async () =>
    /^myelin_status_finding.*"tankLow"/m.test(await metrics())
  )
  t.match(await metrics(), /^tank_level\{.*fuel="diesel".*\} 5/m)
})

t.test('the example of dependency injection works', async t => {
  await follow(t, 'Dependency injection')
})

t.test('the example of clients works', async t => {
  await follow(t, 'Clients')
})

t.test('the example of a per-context plugin works', async t => {
  const server = await follow(t, 'Per-context plugins')
  t.match(await runMyelin(['activate-plugin', '-p', 'latest', '-S', server.url], directory), { exitCode: 0 })
  await storedMetaData(t, server, 'order-0')
  await server.waitFor(/remembered \d+ events/, 10_000)
})

t.test('the recipe for an interceptor works', async t => {
  const server = await follow(t, 'An interceptor')
  t.same(await storedMetaData(t, server, 'order-1'), { region: 'north', sender: '<anonymous>' })
  await server.waitFor(/stamped Happened of order-1/, 10_000)
  const command = wrapMessage(2, Buffer.from('DropEverything'))
  const { messages } = await exchange(
    connect(t, server.grpcPort),
    `${PACKAGE}.command.CommandService/Dispatch`,
    [command]
  )
  t.match(decodeMessage(CommandResponse, messages[0]!), {
    errorCode: 'AXONIQ-4004',
    errorMessage: { message: 'Not on this server' }
  })
})

t.test('the recipe for an authenticator works', async t => {
  const server = await follow(t, 'An authenticator')
  t.same(await storedMetaData(t, server, 'order-2', { 'axoniq-access-token': 'open-sesame' }), {})

  await t.test('interceptors on a remote leader see the authenticated caller', async t => {
    const nodes = new ClusterProcesses({
      'myelin.plugins': `+${directory}/directory.mjs,+${directory}/stamp.mjs`,
      'myelin.audit.messages': 'true',
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.accesscontrol.internal-token': 'the-token-of-the-nodes',
      'axoniq.axonserver.autocluster.contexts': 'default'
    })
    t.teardown(() => nodes.remove())
    const properties = {
      'axoniq.axonserver.autocluster.first': `localhost:${(await nodes.ports('a')).internal}`
    }
    const servers = [await nodes.start('a', { properties }), await nodes.start('b', { properties })]
    for (const [index, server] of servers.entries()) {
      const client = new EventClient(server.address, 'default', 'open-sesame')
      t.teardown(() => client.close())
      await until('the node serves the context', () =>
        client.lastToken().then(
          () => true,
          () => false
        )
      )
      t.same(await storedMetaData(t, server, `order-${index}`, { authorization: 'Bearer open-sesame' }), {
        region: 'north',
        sender: 'shop'
      })
    }
    await until('the audit log has the sender', () =>
      servers.some(({ output }) => /\[shop\] sends an event.*order-1\/0/.test(output))
    )
  })
})

t.test('the recipe for a command works, and a broken command does not affect the others', async t => {
  await follow(t, 'A command')
  writeFileSync(join(directory, 'moon-command.mjs'), 'throw new Error("eclipse")')
  t.match(await runMyelin(['help'], directory), {
    exitCode: 0,
    output: /Plugins:\n( .*\n)* +moon +provided by/,
    errors: /^$/
  })
  t.match(await runMyelin(['moon'], directory), {
    exitCode: 1,
    errors: /Cannot load the command moon from plugin .*: eclipse/
  })
})

t.test('every plugin on the page compiles as strict TypeScript', async t => {
  const plugins = Array.from(
    page.matchAll(/^```js\n(import [^\n]* from 'myelin\/plugin'\n\n.*?)^```$/gms),
    match => match[1]!
  )
  const project = testDirectory(t, Object.fromEntries(plugins.map((text, i) => [`plugin-${i}.mts`, text])))
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(repository, join(project, 'node_modules/myelin'))
  symlinkSync(join(repository, 'node_modules/@types'), join(project, 'node_modules/@types'))
  const args = [
    '--ignoreConfig',
    '--noEmit',
    '--strict',
    '--skipLibCheck',
    '--module',
    'nodenext',
    '--types',
    'node',
    ...plugins.map((_, i) => `plugin-${i}.mts`)
  ]
  const compiled = promisify(execFile)(
    process.execPath,
    [join(repository, 'node_modules/typescript/bin/tsc'), ...args],
    { cwd: project }
  )
  t.same([plugins.length, (await compiled.catch(error => error)).stdout], [7, ''])
})

t.test('the sample test passes', async t => {
  save('Testing')
  mkdirSync(join(directory, 'node_modules'))
  symlinkSync(repository, join(directory, 'node_modules/myelin'))
  await t.resolves(promisify(execFile)(process.execPath, ['moon.test.mjs'], { cwd: directory }))
})
