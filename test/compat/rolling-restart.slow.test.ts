import t from 'tap'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { javaProject } from '../support/java-project.js'
import { until } from '../support/until.js'
import { javaApplication } from './support/cluster-application.js'

/** The clients prefer the nodes of their side, so all messages cross from one node to another. */
const SIDES: Record<string, string> = { a: 'handlers', b: 'handlers', c: 'callers' }
const NODES = Object.keys(SIDES)
const CLIENTS = 7
/** Many rounds of balancing pass while the clients make progress. */
const BALANCING = {
  'axoniq.axonserver.cluster.rebalance-delay': '1',
  'axoniq.axonserver.cluster.rebalance-interval': '1',
  'axoniq.axonserver.cluster.balancing-rate': '1000'
}

t.test(
  'Axon Framework clients that retry nothing',
  { skip: missingProgram('java', 'mvn') ?? false, timeout: 600_000 },
  async t => {
    const classPath = await javaProject('framework')
    const nodes = new ClusterProcesses(BALANCING)
    t.teardown(() => nodes.remove())
    const autocluster = await nodes.autocluster('a')
    const start = (node: string) =>
      nodes.start(node, { properties: { ...autocluster, 'axoniq.axonserver.tags.side': SIDES[node]! } })
    const restart = (node: string) => start(node).then(() => nodes.settled(node))
    for (const node of NODES) await start(node)
    await nodes.formed(NODES)
    const addresses = NODES.map(name => nodes.server(name).address)
    const java = new ClientProgram(javaApplication(classPath, addresses, 'RollingMain'))
    t.teardown(() => java.kill())

    let rounds = 0
    const progress = () => {
      java.send('')
      return java.printed('progressed', ++rounds, 120_000)
    }
    const failuresSince = (offset: number) => java.output.slice(offset).match(/^failed .*/gm) ?? []
    /** Returns the node of each client, once none has two connections. */
    const locate = async (running = NODES) => {
      let found: (readonly [string, string])[] = []
      await until('each client is on one node', async () => {
        const lists = await Promise.all(running.map(node => nodes.clients(node)))
        found = lists.flatMap((clients, index) => clients.map(client => [client, running[index]!] as const))
        return found.length === CLIENTS && new Map(found).size === CLIENTS
      })
      return new Map(found)
    }
    await progress()

    for (const [signal, fate] of [
      ['SIGKILL', 'killed'],
      ['SIGSTOP', 'frozen']
    ] as const)
      await t.test(`get an error from a subscription query if its handler's node is ${fate}`, async t => {
        const node = (await locate()).get('views')!
        const offset = java.output.length
        nodes.server(node).signal(signal)
        const errorOf = () => failuresSince(offset).find(line => line.startsWith('failed subscribing:'))
        await until('the subscriber is told', () => errorOf() !== undefined)
        t.match(errorOf(), /AXONIQ-4001.*CountWritten was cancelled: .*updates may be missing/)
        await nodes.kill(node)
        await restart(node)
        await progress()
      })

    for (const node of NODES)
      await t.test(`lose no call on the other nodes while ${node} restarts`, async t => {
        const staying = [...(await locate())].flatMap(([client, at]) => (at === node ? [] : client))
        const stopping = java.output.length
        t.equal(await nodes.server(node).stop(), 0)
        await progress()
        const isOfStaying = (line: string) => staying.some(client => line.startsWith(`failed ${client}:`))
        t.same(failuresSince(stopping).filter(isOfStaying), [], 'when it stops')

        const before = await locate(NODES.filter(other => other !== node))
        const returning = java.output.length
        await restart(node)
        await progress()
        await progress()
        t.same(failuresSince(returning), [], 'when it returns')
        t.same(await locate(), before, 'no busy client has moved')
      })

    await t.test('lose no call on the other nodes if a node with handlers loses its role', async t => {
      const clients = await locate()
      const node = clients.get('views')!
      const staying = [...clients].flatMap(([client, at]) => (at === node ? [] : client))
      const offset = java.output.length
      await nodes.succeed('c', 'set-node-role', '-n', node, '-r', 'PASSIVE_BACKUP')
      await until('its clients have moved', async () => (await nodes.clients(node)).length === 0)
      await progress()
      const isOfStaying = (line: string) => staying.some(client => line.startsWith(`failed ${client}:`))
      t.same(failuresSince(offset).filter(isOfStaying), [])
    })
  }
)
