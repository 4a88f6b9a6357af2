import t from 'tap'
import { command } from '../../messaging/fixtures.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { Application } from './application.js'

const names = ['a', 'b', 'c']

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
      await new Promise(resolve => setTimeout(resolve, 5))
    }
  }
}

t.setTimeout(300_000)
t.test('clients on three nodes lose no command during a rolling restart', async t => {
  const nodes = new ClusterProcesses()
  const applications: Application[] = []
  t.teardown(async () => {
    for (const application of applications) await application.close()
    await nodes.remove()
  })
  const ports = await Promise.all(names.map(name => nodes.ports(name)))
  const properties = {
    'axoniq.axonserver.autocluster.first': `localhost:${ports[0]!.internal}`,
    'axoniq.axonserver.autocluster.contexts': '_admin,default',
    'axoniq.axonserver.hostname': 'localhost'
  }
  await Promise.all(names.map(name => nodes.start(name, { properties })))
  for (const name of names) await nodes.settled(name)
  const grpcPorts = ports.map(({ grpc }) => grpc)
  const join = (clientId: string, first: number, commands: string[] = []) => {
    const application = new Application({
      clientId,
      ports: [...grpcPorts.slice(first), ...grpcPorts.slice(0, first)],
      commands
    })
    applications.push(application)
    return application
  }
  const worker = join('worker', 0, ['order'])
  await worker.port()
  const callers = names.map((name, index) => new Caller(join(`caller-${name}`, index), name))
  const connectedPorts = new Set<number>()
  for (const { application } of callers) connectedPorts.add(await application.port())
  t.ok(connectedPorts.size > 1, 'clients are spread over the nodes')
  for (const name of names) {
    await new Promise(resolve => setTimeout(resolve, 1000))
    const before = callers.map(({ sent }) => sent)
    const code = await nodes.server(name).stop('SIGTERM')
    t.equal(code, 0)
    await nodes.start(name, { properties })
    await nodes.settled(name)
    t.ok(
      callers.every(({ sent }, index) => sent > before[index]!),
      `callers make progress while ${name} restarts`
    )
  }
  for (const caller of callers) await caller.stop()
  for (const { errors } of applications) if (errors.length > 0) t.comment(errors.join('\n'))
  t.same(
    callers.flatMap(({ problems }) => problems),
    [],
    'no command is lost'
  )
  const sent = callers.reduce((sum, caller) => sum + caller.sent, 0)
  t.equal(worker.handled.length, sent)
  t.equal(new Set(worker.handled).size, sent, 'no command is handled twice')
})
