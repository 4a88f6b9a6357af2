import { join } from 'node:path'
import t from 'tap'
import { missingProgram, reportChecks } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { javaProject } from '../support/java-project.js'
import { pythonPrograms, pythonWithClients } from '../support/python-environment.js'
import { until } from '../support/until.js'
import { javaApplication } from './support/cluster-application.js'

/** Each name tags both a node and the client in the Java application that connects to that node. */
const seats = ['aggregates', 'views', 'calling'] as const
const REST_MS = process.env.CI_FULL === '1' ? 0 : 20

t.test(
  'Axon Framework and Python applications keep working while each node is restarted and killed',
  { skip: missingProgram('java', 'mvn', 'python3') ?? false, timeout: 600_000 },
  async t => {
    const classPath = await javaProject('framework')
    const python = await pythonWithClients()
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    await Promise.all(seats.map(name => start(nodes, name)))
    await nodes.settled(seats[0])
    const addresses = seats.map(name => nodes.server(name).address)
    const java = javaApplication(classPath, addresses).toSpliced(1, 0, `-DrestMs=${REST_MS}`)
    const programs = [
      { program: new ClientProgram(java), checks: 5 },
      { program: new ClientProgram(pythonApplication(python, nodes)), checks: 2 }
    ]
    t.teardown(() => {
      for (const { program } of programs) program.kill()
    })
    await Promise.all(programs.map(({ program }) => program.printed('ready', 1, 60_000)))
    for (const name of seats) await nodes.recall(name, [name])
    await until('each client is connected to its preferred node', async () => {
      const clients = await Promise.all(seats.map(name => nodes.clients(name)))
      return clients.every((found, seat) => String(found) === seats[seat])
    })

    let comparisons = 0
    const compare = async (happened: string) => {
      comparisons++
      for (const { program } of programs) program.send(happened)
      await Promise.all(programs.map(({ program }) => program.printed('checked', comparisons, 120_000)))
    }
    for (const name of seats) {
      t.equal(await nodes.server(name).stop(), 0, `${name} stops without an error`)
      await start(nodes, name)
      await nodes.settled(name)
    }
    await compare('rolling restart')
    for (const name of seats) {
      await nodes.recall(name, [name])
      await nodes.kill(name)
      await start(nodes, name)
      await nodes.settled(name)
      await compare(`kill of ${name}`)
    }
    for (const { program, checks } of programs) {
      const finished = await program.end(10_000)
      for (const line of finished.output.split('\n')) if (line.startsWith('# ')) t.comment(line.slice(2))
      reportChecks(t, finished, comparisons * checks)
    }
  }
)

async function start(nodes: ClusterProcesses, name: string): Promise<void> {
  const { internal } = await nodes.ports(seats[0])
  const properties = {
    'axoniq.axonserver.autocluster.first': `localhost:${internal}`,
    'axoniq.axonserver.autocluster.contexts': '_admin,default',
    'axoniq.axonserver.tags.seat': name,
    // Short delays, so that balancing has many chances to disturb the clients.
    'axoniq.axonserver.cluster.rebalance-delay': '1',
    'axoniq.axonserver.cluster.rebalance-interval': '1',
    'axoniq.axonserver.cluster.balancing-rate': '1000'
  }
  await nodes.start(name, { properties })
}

function pythonApplication(python: string, nodes: ClusterProcesses): string[] {
  const addresses = seats.map(name => `127.0.0.1:${nodes.server(name).grpcPort}`)
  return [python, join(pythonPrograms, 'cluster.py'), ...addresses]
}
