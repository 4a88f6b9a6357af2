import { once } from 'node:events'
import { type AddressInfo, createServer, connect as dial } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { type Client, connect } from '../../../src/client/entry.js'
import type { Finding } from '../../../src/cluster/index.js'
import { javaApplication } from '../../compat/support/cluster-application.js'
import { missingProgram } from '../../support/client-checks.js'
import { ClientProgram } from '../../support/client-program.js'
import { javaProject } from '../../support/java-project.js'
import { until } from '../../support/until.js'
import { EventCalls } from './event-calls.js'
import { heal } from './faults.js'
import { connectTo, cut, PARTITIONS } from './partition-faults.js'
import type { RaftProcess } from './raft-process.js'
import { RaftProcesses } from './raft-processes.js'

const IS_FULL = process.env.CI_FULL === '1'
const lacksJava = missingProgram('java', 'mvn')

t.test('clients leave a node that cannot serve them', { timeout: 600_000 }, async t => {
  const classPath = lacksJava ? undefined : await javaProject('framework')
  const properties = { 'axoniq.axonserver.cluster.auto-balancing': 'false' }
  const processes = await RaftProcesses.start({ proxies: true, properties })
  t.teardown(() => processes.remove())
  const { nodes } = processes
  const servers = nodes.map(node => node.grpcAddress)
  const java = classPath && new ClientProgram(javaApplication(classPath, servers, 'PartitionMain'))
  if (java) t.teardown(() => java.kill())
  else t.pass('Axon Framework', { skip: lacksJava! })
  const printed = { written: 0, answered: 0 }
  const tellJava = async (line: string, response: keyof typeof printed) => {
    if (!java) return
    java.send(line)
    await java.printed(response, ++printed[response], 60_000)
  }
  let count = 0
  const streamIds: string[] = []

  /** Returns the node of the Java application, after giving it the role. */
  async function choose(role: 'leader' | 'follower') {
    await heal({ processes })
    await processes.serving()
    // Their clients have been closed, so they would become findings.
    for (const id of streamIds.splice(0))
      await nodes[0]!.admin.change('DELETE', `/internal/persistent-streams/${id}`)
    await until(
      'all nodes are healthy',
      async () => (await Promise.all(nodes.map(findings))).flat().length === 0
    )
    await until('all nodes are ready', async () =>
      (await Promise.all(nodes.map(readiness))).every(code => code === 200)
    )
    await tellJava('write', 'written')
    // Its connection to the previous victim lingers for some seconds.
    let hosts: boolean[] = []
    await until('the application is on one node', async () => {
      hosts = await Promise.all(nodes.map(async node => (await clientsOn(node)).includes('java')))
      return !java || hosts.filter(Boolean).length === 1
    })
    const victim = nodes[Math.max(0, hosts.indexOf(true))]!
    const leader = role === 'leader' ? victim : nodes.find(node => node !== victim)!
    await leader.admin.change(
      'POST',
      `/internal/replicationgroups/default/transfer-leadership?node=${leader.name}`
    )
    await tellJava('write', 'written')
    return { victim, leader }
  }

  /** Returns a function that appends an event, and waits until the client's stream and its subscription have delivered it. */
  async function follow(t: Test, client: Client) {
    t.teardown(() => client.close())
    const [streamed, subscribed] = [new Set<string>(), new Set<string>()]
    const from = await client.events.head()
    void (async () => {
      for await (const { id } of client.events.stream({ from })) streamed.add(id)
    })()
    const streamId = `s${count++}`
    streamIds.push(streamId)
    void client.events.subscribe(streamId, batch => void batch.map(({ id }) => subscribed.add(id)), { from })
    const work = async () => {
      const aggregate = { type: 'Note', id: `note-${count++}`, sequence: 0 }
      const [id] = (await client.events.append([{ type: 'Noted', aggregate }])).ids
      await until('the event is delivered', () => streamed.has(id!) && subscribed.has(id!))
    }
    await work()
    return work
  }

  const cases = [
    ['leader', 'loses all peers'],
    ['follower', 'loses only the leader'],
    ['follower', 'loses all peers'],
    ['leader', 'cannot dial'],
    ['follower', 'cannot dial'],
    ['leader', 'cannot be dialled'],
    ['follower', 'cannot be dialled']
  ] as const
  for (const [role, partition] of IS_FULL ? cases : cases.slice(0, 2))
    await t.test(`a ${role} that ${partition}`, async t => {
      const { victim, leader } = await choose(role)
      const listing = await follow(t, await connectTo(processes, victim, `listing-${count++}`))
      const balancer = await startBalancer(t, [victim, victim, ...nodes.filter(node => node !== victim)])
      const balanced = await follow(t, await connect({ servers: [balancer], direct: true, onError() {} }))
      const calls = new EventCalls(victim.grpcAddress)
      t.teardown(() => calls.close())
      const bare = calls.stream((await calls.lastToken(5000)) + 1, 1000, 60_000, true)

      cut(processes, PARTITIONS[partition], victim, leader)
      await checkRecovery(t, {
        // This client is routed to the same node once more, and has to be sent away twice.
        'a client of a load balancer works': balanced,
        'a client that lists all nodes works': listing,
        'Axon Framework works': () => tellJava('write', 'written'),
        'a stream without a platform stream fails': () => t.rejects(bare, /cannot reach the leader/)
      })

      for (const { grpcAddress } of nodes) {
        const others = servers.filter(server => server !== grpcAddress)
        const late = await connect({
          servers: [grpcAddress, ...others],
          clientId: `late-${count}`,
          random: () => 0.5
        })
        t.teardown(() => late.close())
      }
      t.notMatch(victim.server.output, `clientId = late-${count},`, 'no node places a new client there')

      const other = nodes.find(node => node !== victim && node !== leader)!
      const isKnown = partition === 'loses only the leader' || partition === 'cannot be dialled'
      // The same node may also lead `_admin`.
      const own = isKnown
        ? /is cut off from the leader of (_admin and )?default/
        : new RegExp(`${victim.name} is cut off`)
      // The nodes learn of each other's state by polling.
      await until('the status of the victim says so', async () => own.test(await statusOf(victim)))
      await until('the other side says so', async () => /Applications on/.test(await statusOf(other)))
      for (const node of nodes) t.notMatch(await statusOf(node), /Service is not affected/)
      t.equal(await readiness(victim), isKnown ? 503 : 200)
      t.equal(await readiness(other), 200)
    })

  if (IS_FULL)
    await t.test('a frozen node', async t => {
      const { victim } = await choose('leader')
      const listing = await follow(t, await connectTo(processes, victim, 'frozen'))
      victim.pause()
      t.teardown(() => victim.resume())
      await checkRecovery(t, {
        'the client works': listing,
        'Axon Framework sends queries': () => tellJava('ask', 'answered')
      })
      await tellJava('write', 'written')
    })

  await t.test('without a quorum, clients return once, and their messages flow', async t => {
    const { victim } = await choose('follower')
    const [sender, handler] = await Promise.all(
      ['sender', 'handler'].map(id => connectTo(processes, victim, id))
    )
    t.teardown(() => Promise.all([sender!.close(), handler!.close()]))
    await handler!.commands.handle('Ping', () => 'pong')
    const before = victim.server.output.length
    const logged = (line: RegExp) => victim.server.output.slice(before).match(line)?.length ?? 0
    const clients = java ? 3 : 2
    await Promise.all(nodes.filter(node => node !== victim).map(node => node.kill()))
    const ping = async () => {
      await sender!.commands.dispatch({ type: 'Ping' })
      if ((await readiness(victim)) !== 200) throw new Error('the last node is not ready')
    }
    await until('all clients are back', async () => {
      const isBack = logged(/Application connected/g) >= clients
      // The sender reconnects only when it sends. Until the handler has registered again, its commands may fail.
      const [{ status }] = await Promise.allSettled([ping()])
      return isBack && status === 'fulfilled'
    })
    await tellJava('ask', 'answered')
    for (
      const endMs = performance.now() + (IS_FULL ? 30_000 : 2000);
      performance.now() < endMs;
      await pause(100)
    )
      await ping()
    t.equal(logged(/Reconnect requested/g), clients)
    t.match(
      await statusOf(victim),
      new RegExp(`If the unreachable nodes are running.*${clients} clients are still connected`)
    )
    await (await connect({ servers, connectTimeoutMs: 0 })).close()
  })
})

/**
 * Waits until each client works, and reports how long that took. The times are not asserted, because they depend on random election
 * timeouts and on the machine. `cut-off.test.ts` checks the node's share of them with a manual clock.
 */
async function checkRecovery(t: Test, works: Record<string, () => Promise<unknown>>): Promise<void> {
  const startedMs = performance.now()
  await Promise.all(
    Object.entries(works).map(async ([who, work]) => {
      await work()
      t.pass(`${who} after ${Math.round(performance.now() - startedMs)} ms`)
    })
  )
}

async function findings({ server }: RaftProcess): Promise<Finding[]> {
  return ((await (await fetch(`${server.url}/v1/public/health-report`)).json()) as { findings: Finding[] })
    .findings
}

async function statusOf(node: RaftProcess): Promise<string> {
  return (await findings(node)).map(({ title, meaning }) => `${title}. ${meaning}`).join('\n')
}

async function readiness({ server }: RaftProcess): Promise<number> {
  const response = await fetch(`${server.url}/actuator/health/readiness`)
  await response.arrayBuffer()
  return response.status
}

async function clientsOn({ server, name }: RaftProcess): Promise<string[]> {
  const response = await fetch(`${server.url}/v1/components/clients`)
  const clients = (await response.json()) as { name: string; axonServerNode: string }[]
  return clients.filter(({ axonServerNode }) => axonServerNode === name).map(client => client.name)
}

/** Starts a TCP load balancer without health checks, which uses the nodes in turn. Returns its address. */
async function startBalancer(t: Test, nodes: readonly RaftProcess[]): Promise<string> {
  let next = 0
  const server = createServer(client => {
    const node = dial(nodes[next++ % nodes.length]!.server.grpcPort, '127.0.0.1')
    for (const [from, to] of [
      [client, node],
      [node, client]
    ] as const)
      from
        .setNoDelay()
        .on('error', () => to.destroy())
        .pipe(to)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}
