import t from 'tap'
import { command } from '../../messaging/fixtures.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { until } from '../../support/until.js'
import { Application } from './application.js'
import { RoamingClient } from './roaming-client.js'

const names = ['node-1', 'node-2', 'node-3'] as const
const contexts = ['orders', 'stock', ...(process.env.CI_FULL === '1' ? ['bills', 'mail', 'search'] : [])]
const clientsPerContext = 10
/** Errors that appends may get if busy nodes are slow to elect the next leader. */
const mayHappen = /^append: .*AXONIQ-(2100|10003|2000)/

/** Continuously sends commands, one at a time, and records the failures. */
class Caller {
  readonly problems: string[] = []
  sent = 0
  #isOver = false
  readonly #done: Promise<void>

  constructor(
    readonly application: Application,
    readonly name: string
  ) {
    this.#done = this.#run()
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await this.#done
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      const id = `${this.name}-${this.sent++}`
      const problem = await this.application.send(command({ id, clientId: this.name }))
      if (problem !== '') this.problems.push(`${id}: ${problem}`)
      await new Promise(resolve => setTimeout(resolve, 10))
    }
  }
}

t.test('clients in several contexts keep working during a rolling restart', { timeout: 300_000 }, async t => {
  const nodes = new ClusterProcesses({
    'axoniq.axonserver.cluster.rebalance-delay': '1',
    'axoniq.axonserver.cluster.rebalance-interval': '1',
    'axoniq.axonserver.cluster.balancing-rate': '1000'
  })
  t.teardown(() => nodes.remove())
  await nodes.form(names, ['_admin', 'default', ...contexts])
  const servers = names.map(name => nodes.server(name).address)
  const clients = contexts.flatMap(context =>
    Array.from(
      { length: clientsPerContext },
      (_, n) => new RoamingClient(`${context}-${n}`, context, servers)
    )
  )
  t.teardown(() => Promise.all(clients.map(client => client.stop())))
  await Promise.all(clients.map(client => client.connect()))
  for (const client of clients) client.start()

  // In `default`, the commands have only one handler, so they must wait while it moves.
  const ports = names.map(name => nodes.server(name).grpcPort)
  const connect = (clientId: string, first: number, commands: string[] = []) => {
    const application = new Application({
      clientId,
      ports: [...ports.slice(first), ...ports.slice(0, first)],
      commands
    })
    t.teardown(() => application.close())
    return application
  }
  const worker = connect('worker', 0, ['order'])
  await worker.port()
  const callers = names.map((name, index) => new Caller(connect(`caller-${name}`, index), name))
  t.teardown(() => Promise.all(callers.map(caller => caller.stop())))
  const callerPorts = await Promise.all(callers.map(({ application }) => application.port()))
  t.ok(new Set(callerPorts).size > 1, 'the callers are spread over the nodes')

  const allWork = () => {
    const before = clients.map(({ done }) => done)
    return until('all clients make progress', () =>
      clients.every(({ done }, index) => done >= before[index]! + 6)
    )
  }
  await allWork()
  for (const name of names) {
    const before = callers.map(({ sent }) => sent)
    t.equal(await nodes.server(name).stop(), 0)
    await nodes.start(name)
    await nodes.settled(name)
    t.ok(
      callers.every(({ sent }, index) => sent > before[index]!),
      `callers make progress while ${name} restarts`
    )
  }
  await allWork()
  await Promise.all(clients.map(client => client.rest()))
  const isSpread = () =>
    contexts.every((_, index) => {
      const own = clients.slice(index * clientsPerContext, (index + 1) * clientsPerContext)
      const counts = names.map(name => own.filter(({ nodes }) => nodes.at(-1) === name).length)
      return Math.max(...counts) - Math.min(...counts) <= 2
    })
  await until('the idle clients of every context are spread over the nodes', isSpread)
  const connections = clients.map(({ nodes }) => nodes.length)
  t.comment(`connections ${connections}; ${clients.reduce((sum, { done }) => sum + done, 0)} calls completed`)
  const errors = clients.flatMap(({ errors }) => errors)
  t.same(
    errors.filter(error => !mayHappen.test(error)),
    [],
    'no command or query has failed'
  )
  t.comment(`errors ${errors}`)
  // One initial connection, one for each node that stopped, and at most two for rebalancing.
  t.ok(Math.max(...connections) <= 1 + names.length + 2, 'no client is moved back and forth')

  for (const caller of callers) await caller.stop()
  t.same(
    callers.flatMap(({ problems }) => problems),
    [],
    'no command for the only handler is lost'
  )
  const sent = callers.reduce((sum, caller) => sum + caller.sent, 0)
  t.equal(worker.handled.length, sent)
  t.equal(new Set(worker.handled).size, sent, 'no command is handled twice')
})
