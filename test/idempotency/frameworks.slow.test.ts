import t from 'tap'
import { collect } from '../client/support/helpers.js'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'

// Each framework has a program Retries.java. For each line of input it sends `Place` with that order as its key, through the framework's
// retry mechanism. The handler stores two `Placed`, and an event handler answers each with the same `Ship`, which inherits the key and stores
// `Shipped`. `Flaky` is handled here. With the argument `uncorrelated`, events do not refer to their command.
const FRAMEWORKS = [
  { project: 'framework', dcb: false, cause: 'correlationId', root: 'traceId' },
  { project: 'framework5', dcb: true, cause: 'causationId', root: 'correlationId' }
] as const

for (const { project, dcb, cause, root } of FRAMEWORKS)
  await t.test(project, { skip: missingProgram('java', 'mvn') ?? false }, async t => {
    const classPath = await javaProject(project)
    const server = await testServer(t, { dcb })
    const { commands, events } = server.client
    const start = async (mode: string) => {
      const program = new ClientProgram([
        'java',
        ...JAVA_OPTIONS,
        '-cp',
        classPath,
        'myelin.compat.retries.Retries',
        server.address,
        mode
      ])
      t.teardown(() => program.kill())
      await program.printed('ready', 1, 120_000)
      return program
    }
    const flakyIds: string[] = []
    await commands.handle('myelin.compat.retries.Retries$Flaky', ({ id }) => {
      if (flakyIds.push(id) % 2 === 1) throw new Error('try again')
      // RetryingCommandBus 5.0.0 throws a NullPointerException if a retry has no result.
      return 'done'
    })
    const program = await start('default')
    const placeTwice = async (order: string, expected: number) => {
      const from = await events.head()
      for (const times of [1, 2]) {
        program.send(order)
        await program.printed(`${order} null {}`, times, 60_000)
      }
      await until('all events are stored', async () => (await events.head()) >= from + expected)
      const stored = await collect(events.stream({ from }), (await events.head()) - from)
      return ['Placed', 'Shipped'].map(name => stored.filter(({ type }) => type.endsWith(name)))
    }

    await t.test('the framework behaves as receipts assume', async t => {
      for (const _ of [1, 2]) program.send('flaky')
      await until('both have been retried', () => flakyIds.length === 4)
      t.strictSame(
        flakyIds.map(id => flakyIds.indexOf(id)),
        [0, 0, 2, 2],
        'a retry keeps the id, and sending again does not'
      )
      const [placed = [], shipped = []] = await placeTwice('plain', 8)
      t.equal(new Set(placed.map(({ id }) => id)).size, 4, 'a second execution stores new events')
      const roots = placed.map(({ metadata }) => metadata[cause])
      t.strictSame(
        roots.map(id => roots.indexOf(id)),
        [0, 0, 2, 2]
      )
      t.ok(
        shipped.every(({ metadata }) => roots.includes(metadata[root]) && !roots.includes(metadata[cause]))
      )
      const metrics = await (await fetch(`${server.url}/actuator/prometheus`)).text()
      t.match(
        metrics,
        /^grpc_server_calls_total\{.*Store\/Append(Event)?".* 6(\.0)?$/m,
        'each command makes one append'
      )
    })

    await server.run(
      'update-context',
      '-c',
      'default',
      '-prop',
      'idempotency.all.commands=*Place,*Ship',
      'idempotency.all.key=requestId'
    )

    await t.test(
      'a retry stores nothing, and follow-up commands that inherit its key lose nothing',
      async t => {
        const [placed = [], shipped = []] = await placeTwice('keyed', 4)
        t.strictSame(
          [placed.length, shipped.map(({ metadata }) => metadata.requestId)],
          [2, ['keyed', 'keyed']]
        )
        t.notMatch(await server.run('status').catch(String), /does not protect/)
      }
    )

    await t.test('the status reports an application whose events do not refer to their command', async () => {
      await program.end(10_000)
      const custom = await start('uncorrelated')
      for (const order of ['a', 'b', 'c']) custom.send(order)
      await until('it is reported', async () =>
        /MessageOriginProvider/.test(await server.run('status').catch(String))
      )
    })
  })
