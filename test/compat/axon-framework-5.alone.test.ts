import t, { type Test } from 'tap'
import { withSecret } from '../plugins/add-ons/encryption/fixtures.js'
import { missingProgram, reportChecks, run } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { filesWith } from '../support/files-with.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { ServerProcess } from '../support/server-process.js'
import { TransformationClient } from '../support/transformation-client.js'
import { until } from '../support/until.js'

const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 540_000 }
const NODES = ['one', 'two', 'three']

t.test(
  "a single node passes the connector's DCB checks and the Axon Framework 5 storage engine suite, and runs an application with encryption",
  options,
  async t => {
    const server = await ServerProcess.start({
      standalone: false,
      properties: { 'axoniq.axonserver.standalone-dcb': 'true', 'myelin.plugins': '+encryption' }
    })
    t.teardown(() => server.remove())
    t.teardown(() => server.stop())
    reportChecks(t, await run(await command('Suites', `${server.grpcPort}`), { deadlineMs: 240_000 }), 56)

    withSecret(server.directory)
    const properties = [
      'key=secret:master',
      'fields=myelin.compat.dcb.Courses$Enrolled:tag.student:$.student'
    ]
    for (const args of [['configure-plugin', '-prop', ...properties], ['activate-plugin']])
      t.match(await runMyelin([...args, '-p', 'encryption', '-S', server.url]), { exitCode: 0 }, args[0]!)
    const application = await startEnrolments(t, [server.address])
    await application.tell('enrol')
    await application.check()
    t.not(filesWith(server.directory, '"student":"enc1:').length, 0, 'the field is stored encrypted')
  }
)

t.test(
  'two processes keep enrolling students while each of three nodes is killed and restarted',
  options,
  async t => {
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    const properties = {
      'axoniq.axonserver.autocluster.first': `localhost:${(await nodes.ports('one')).internal}`,
      'axoniq.axonserver.autocluster.contexts': '_admin,default',
      'axoniq.axonserver.autocluster.dcb': 'true'
    }
    await Promise.all(NODES.map(name => nodes.start(name, { properties })))
    for (const name of NODES) await nodes.settled(name)
    const servers = NODES.map(name => nodes.server(name).address).join()
    const application = await startEnrolments(t, [servers, servers])
    await application.tell('enrol')
    for (const name of NODES) {
      await nodes.kill(name)
      await application.tell('enrol')
      await nodes.start(name, { properties })
      await nodes.settled(name)
    }
    await application.check()
  }
)

t.test(
  "a customer's email is erased from three nodes and a backup node, while the application runs and the leader is killed",
  options,
  async t => {
    const email = 'ann@forget.example'
    const nodes = new ClusterProcesses({ 'axoniq.axonserver.event.segment-size': '16KB' })
    t.teardown(() => nodes.remove())
    await Promise.all([
      nodes.form(NODES, undefined, { 'axoniq.axonserver.autocluster.dcb': 'true' }),
      nodes.start('backup')
    ])
    const first = ['-h', 'localhost', '-p', `${(await nodes.ports('one')).internal}`]
    await nodes.succeed('backup', 'register-node', ...first, '--role', 'PASSIVE_BACKUP')
    const servers = NODES.map(name => nodes.server(name).address).join()
    const application = new ClientProgram(await command('Customers', servers))
    t.teardown(() => application.kill())
    application.send(`ann ${email} 400`)
    await application.printed('done', 1, 150_000)
    const holders = () =>
      [...NODES, 'backup'].filter(name => filesWith(nodes.directory(name), email).length > 0)
    await until('every member has the address', () => holders().length === 4)

    const leader = (await nodes.contexts('one')).find(({ context }) => context === 'default')!.leader!
    const follower = NODES.find(name => name !== leader)!
    const transformations = new TransformationClient(nodes.server(follower).address)
    t.teardown(() => transformations.close())
    const erased = nodes.run(follower, 'erase', '--tag', 'customer=ann', '--field', '$.email', '--yes')
    await until(
      'some changes are stored',
      async () => ((await transformations.newest())?.sequence ?? -1) >= 0
    )
    await nodes.kill(leader)
    await nodes.start(leader)
    t.match(await erased, { exitCode: 0, output: /in 400 events.*\nEvery member has erased/ })
    t.same(holders(), [])

    application.send('ann new@example.com 1')
    await application.printed('done', 2, 150_000)
    t.match(application.output, 'refused, because <erased@example.invalid> has 400 tickets')
  }
)

async function command(main: string, argument: string): Promise<string[]> {
  return [
    'java',
    ...JAVA_OPTIONS,
    '-cp',
    await javaProject('framework5'),
    `myelin.compat.dcb.${main}`,
    argument
  ]
}

/** Starts one application process for each list of servers. */
async function startEnrolments(t: Test, serverLists: readonly string[]) {
  const programs: ClientProgram[] = []
  t.teardown(() => {
    for (const program of programs) program.kill()
  })
  for (const servers of serverLists) programs.push(new ClientProgram(await command('Enrolments', servers)))
  let sentCount = 0
  const send = async (line: 'enrol' | 'stop') => {
    sentCount++
    for (const program of programs) program.send(line)
    await Promise.all(programs.map(program => program.printed('done', sentCount, 150_000)))
  }
  const check = async () => {
    await send('stop')
    for (const finished of await Promise.all(programs.map(program => program.end(120_000)))) {
      t.comment(/^# (.*)/m.exec(finished.output)?.[1])
      reportChecks(t, finished, 5)
    }
  }
  return { tell: send, check }
}
