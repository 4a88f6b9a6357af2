import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { Application } from '../cluster/processes/application.js'
import { command } from '../messaging/fixtures.js'
import { ClusterProcesses, until } from '../support/cluster-processes.js'
import { EventClient } from '../support/event-client.js'
import { TransformationClient } from '../support/transformation-client.js'
import { autocluster, formed, lastReleaseServer, NODES } from './last-release.js'

const EVENTS_PER_APPEND = 3

t.test('a cluster of the last release is upgraded node by node while clients append', async t => {
  const nodes = new ClusterProcesses()
  const checkout = lastReleaseServer()
  const properties = autocluster((await nodes.ports(NODES[0])).internal)
  t.teardown(() => nodes.remove())
  await Promise.all(NODES.map(name => nodes.start(name, { checkout, properties })))
  await formed(nodes)
  const writers = NODES.map(name => startWriter(name, nodes.server(name).address))
  t.teardown(() => Promise.all(writers.map(writer => writer.stop())))

  for (const upgraded of NODES) {
    t.equal(await nodes.server(upgraded).stop(), 0, `${upgraded} stops`)
    await nodes.start(upgraded)
    await formed(nodes)
    // The first node has the new version, and the last one has the old version until the end.
    for (const leader of [NODES[0], NODES[2]]) {
      await lead(nodes, leader)
      const wanted = writers.map(({ confirmed }) => confirmed.length + 20)
      await until(`every node confirms appends while ${leader} leads`, () =>
        writers.every(({ confirmed }, i) => confirmed.length >= wanted[i]!)
      )
      if (upgraded !== NODES[0]) await checkStreams(nodes, upgraded)
    }
    t.equal((await createContext(nodes, upgraded, { context: `after-${upgraded}` })).ok, true)
    const tagged = await createContext(nodes, upgraded, { context: 'tagged', dcbContext: true })
    if (upgraded === NODES[2]) t.ok(tagged.ok, 'what is new works when all nodes are new')
    else t.match(await tagged.text(), /Nothing was changed.*dcb.*update .*node-3/)
    const converted = await nodes.run(upgraded, 'convert-context', '-c', `after-${NODES[0]}`, '--yes')
    if (upgraded === NODES[2]) t.equal(converted.exitCode, 0, converted.errors)
    else t.match(converted.errors, /Nothing was changed.*convertContext.*update .*node-3/)
    const roles = [
      { node: NODES[0], role: 'PRIMARY' },
      { node: NODES[1], role: 'SECONDARY' }
    ]
    if (upgraded !== NODES[2])
      t.match(
        await (await createContext(nodes, upgraded, { context: 'tiered', roles })).text(),
        /Nothing was changed.*SECONDARY/
      )
    await checkCommands(t, nodes, upgraded)
    if (upgraded !== NODES[0]) await checkTransformations(nodes, upgraded === NODES[2])
  }

  await Promise.all(writers.map(writer => writer.stop()))
  await checkEvents(
    t,
    nodes,
    writers.flatMap(({ confirmed }) => confirmed)
  )
  for (const name of NODES)
    await until(`${name} has all contexts`, async () => (await nodes.contexts(name)).length === 6)
})

/** Appends one new aggregate after the other through one node, also while it is down. */
function startWriter(name: string, address: string) {
  const confirmed: string[] = []
  const client = new EventClient(address)
  let isStopped = false
  const work = async () => {
    for (let i = 0; !isStopped; i++) {
      await client.append(`${name}-${i}`, 0, EVENTS_PER_APPEND).then(
        () => confirmed.push(`${name}-${i}`),
        () => {}
      )
      await setTimeout(5)
    }
    client.close()
  }
  const working = work()
  const stop = () => {
    isStopped = true
    return working
  }
  return { confirmed, stop }
}

async function lead(nodes: ClusterProcesses, name: string): Promise<void> {
  await until(`${name} leads`, async () => {
    await nodes.run(name, 'transfer-leadership', '-g', 'default', '-n', name)
    return (await nodes.contexts(name)).some(
      ({ context, leader }) => context === 'default' && leader === name
    )
  })
}

/** Persistent streams are refused with the reason until the last node is upgraded, whichever version leads. */
function checkStreams(nodes: ClusterProcesses, upgraded: string): Promise<void> {
  const expected = upgraded === NODES[2] ? /^$/ : /runs an older version|may run another version/
  return until(`a change of a persistent stream is answered with ${expected}`, async () => {
    const response = await fetch(`${nodes.server(upgraded).url}/v1/persistent-streams/any`, {
      method: 'DELETE'
    })
    return expected.test(await response.text())
  })
}

/** Transformations are refused in words until all nodes are new, also by a new leader. */
async function checkTransformations(nodes: ClusterProcesses, areAllNew: boolean): Promise<void> {
  const client = new TransformationClient(nodes.server(NODES[0]).address)
  const wanted = areAllNew ? /^accepted$/ : /Transformations cannot be used.*older version/
  await until(`the answer to Compact is ${wanted}`, async () => {
    if (!areAllNew) await lead(nodes, NODES[0])
    return wanted.test(await client.call('Compact').then(() => 'accepted', String))
  }).finally(() => client.close())
}

function createContext(nodes: ClusterProcesses, node: string, body: object): Promise<Response> {
  const headers = { 'content-type': 'application/json' }
  return fetch(`${nodes.server(node).url}/v1/context`, {
    method: 'POST',
    headers,
    body: JSON.stringify(body)
  })
}

/** Three applications, which the cluster spreads over its nodes, send commands to each other. */
async function checkCommands(t: Test, nodes: ClusterProcesses, round: string): Promise<void> {
  const applications: Application[] = []
  t.teardown(() => Promise.all(applications.map(application => application.close())))
  for (const name of NODES) {
    const ports = [nodes.server(name).grpcPort]
    applications.push(new Application({ clientId: `${round}-${name}`, ports, commands: [name] }))
    await applications.at(-1)!.port()
  }
  for (const sender of applications) {
    for (const name of NODES)
      await until(`${name} is handled`, async () => (await sender.send(command({ name }))) === '')
  }
  await Promise.all(applications.map(application => application.close()))
}

async function checkEvents(t: Test, nodes: ClusterProcesses, confirmed: readonly string[]): Promise<void> {
  const clients = NODES.map(name => new EventClient(nodes.server(name).address))
  t.teardown(() => clients.map(client => client.close()))
  const count = (await clients[0]!.lastToken()) + 1
  const logs = await Promise.all(clients.map(client => client.read(count)))
  t.equal(new Set(logs.map(log => JSON.stringify(log))).size, 1, 'all nodes have the same events')
  const stored = new Map<string, string>()
  for (const { aggregate, sequence } of logs[0]!)
    stored.set(aggregate, (stored.get(aggregate) ?? '') + sequence)
  t.same([...new Set(stored.values())], ['012'], 'each append is stored whole, once and in order')
  t.same(
    confirmed.filter(aggregate => !stored.has(aggregate)),
    [],
    'no confirmed append is missing'
  )
}
