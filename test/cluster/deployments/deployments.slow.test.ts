import { existsSync, readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { ListedContext } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { until } from '../../support/until.js'
import { Namespaces } from '../processes/namespaces.js'
import { DeployedNodes, type NodeDeployment } from './deployed-nodes.js'

/**
 * Runs Axon Server's published deployment examples with their own properties files, environment variables, ports and host names. Those
 * that use TLS are in `tls.slow.test.ts`.
 */
const MACHINES = 14
const BACKLOG_EVENTS = process.env.CI_FULL === '1' ? 100_000 : 10_000
const skipReason = Namespaces.unavailableReason()
if (skipReason !== undefined) t.plan(0, skipReason)
else {
  const namespaces = Namespaces.create(MACHINES)
  t.teardown(() => namespaces.remove())
  let machines = 0
  /** Defines a deployment test. These run concurrently, so each gets its own machines. */
  const deployment = (
    claim: string,
    count: number,
    body: (t: Test, nodes: DeployedNodes, machines: number[]) => Promise<void>
  ) => {
    const own = Array.from({ length: count }, () => machines++)
    t.test(claim, { buffered: true, timeout: 300_000 }, async t => {
      const nodes = new DeployedNodes(namespaces)
      t.teardown(() => nodes.remove())
      await body(t, nodes, own)
    })
  }
  t.jobs = 2

  deployment('a single node starts without any properties', 1, async (t, nodes, [machine]) => {
    const node = { machine: machine! }
    const server = await nodes.deploy('node', node)
    t.same(await nodes.contexts('node'), [])
    await t.rejects(append(nodes, 'node'), /AXONIQ-1302/)
    const pidFile = join(nodes.directory('node'), 'AxonIQ.pid')
    t.equal(readFileSync(pidFile, 'utf8').trim(), `${server.pid}@${hostname()}`)
    t.equal(await server.stop('SIGTERM', 20_000), 0)
    t.notOk(existsSync(pidFile), 'the PID file is removed on exit, because scripts wait for that')

    await nodes.deploy('node', { ...node, env: { AXONIQ_AXONSERVER_STANDALONE: 'true' } })
    await append(nodes, 'node')
    t.ok(existsSync(join(nodes.directory('node'), 'data/default')))
  })

  deployment(
    'three nodes on one machine form a cluster, and a fourth can have any role',
    1,
    async (t, nodes, [machine]) => {
      const names = ['node-1', 'node-2', 'node-3']
      const start = (number: number, contexts = '_admin') =>
        nodes.deploy(`node-${number}`, {
          machine: machine!,
          properties: {
            ...localNode(number, contexts),
            'logging.config': 'file:logback-spring.xml',
            ...(number === 4 && { '_.tags.place': 'far' })
          },
          env: { AXONIQ_LICENSE: '../../../axoniq.license' }
        })
      await Promise.all([3, 2, 1].map(number => start(number)))
      await nodes.formed(names, ['_admin'])
      t.same(membersOf(await nodes.contexts('node-2')), { _admin: names }, 'there is no other context')
      await t.rejects(append(nodes, 'node-3'), /AXONIQ-1302/)
      const list = await nodes.succeed('node-3', 'cluster')
      for (const number of [1, 2, 3])
        t.match(
          list,
          new RegExp(`node-${number}\\s+localhost\\s.*812${3 + number}`),
          `node-${number} is listed`
        )

      await start(4)
      await nodes.formed([...names, 'node-4'], ['_admin'])
      await nodes.succeed('node-4', 'register-context', '-c', 'default', '-n', names.join())
      await nodes.settled('node-1')
      const addresses = await nodes.quicktest(machine!, 'localhost', 'localhost:8125', 'localhost:8126')
      for (const address of addresses) t.match(address, /^localhost:812[456]$/)

      const setRole = async (role: string) => {
        await nodes.succeed(
          'node-1',
          'add-node-to-replication-group',
          '-g',
          'default',
          '-n',
          'node-4',
          '-r',
          role
        )
        await nodes.settled('node-1')
      }
      await setRole('PASSIVE_BACKUP')
      await nodes.server('node-4').stop()
      const last = await appendMany(nodes, 'node-2', BACKLOG_EVENTS)
      await Promise.all(names.map(name => nodes.server(name).stop('SIGKILL')))
      await Promise.all([4, 2, 3, 1].map(number => start(number, '_admin,other')))
      await until('the backup has all events', async () => (await lastStored(nodes, 'node-4')) === last)
      await nodes.settled('node-1')
      t.not((await nodes.contexts('node-1'))[1]!.leader, 'node-4', 'a backup never becomes leader')
      t.same(
        Object.keys(membersOf(await nodes.contexts('node-1'))),
        ['_admin', 'default'],
        'autocluster has no effect on a node that is already in a cluster'
      )

      await setRole('MESSAGING_ONLY')
      await until(
        'the events of node-4 are deleted',
        () => !existsSync(join(nodes.directory('node-4'), 'data/default'))
      )
      const directTagged = (...servers: string[]) => nodes.quicktest(machine!, '--tag=place=far', ...servers)
      // A node that has just begun to serve clients gets none from the others until they have polled its load.
      await until(
        'node-1 offers node-4',
        async () => (await directTagged('localhost'))[0] === 'localhost:8127'
      )
      t.same(
        await directTagged('localhost', 'localhost:8127'),
        ['localhost:8127', 'localhost:8127'],
        'the application is directed to the node with a matching tag'
      )
      t.notOk(existsSync(join(nodes.directory('node-4'), 'data/default')))
    }
  )

  deployment(
    'containers with published ports and lowercase environment variables form a cluster',
    1,
    async (t, nodes, [machine]) => {
      const names = ['axonserver-1', 'axonserver-2', 'axonserver-3']
      namespaces.setHosts(machine!, new Map(names.map(name => [name, '127.0.0.1'])))
      const start = (name: string, i: number) =>
        nodes.deploy(name, {
          machine: machine!,
          hostname: `3f2a9c1b${i}`,
          env: {
            axoniq_axonserver_autocluster_first: 'axonserver-1',
            axoniq_axonserver_autocluster_contexts: '_admin,default',
            axoniq_axonserver_hostname: 'localhost',
            axoniq_axonserver_internal_hostname: name,
            axoniq_axonserver_port: String(8124 + i),
            axoniq_axonserver_internal_port: String(8224 + i),
            server_port: String(8024 + i),
            ...(i === 0 && { axoniq_axonserver_name: name })
          }
        })
      await Promise.all(names.map(start))
      await nodes.formed(names)
      t.same(
        membersOf(await nodes.contexts('axonserver-3')),
        { _admin: names, default: names },
        'node names default to the internal host names'
      )
      const addresses = await nodes.quicktest(machine!, 'localhost:8124', 'localhost:8125', 'localhost:8126')
      for (const address of addresses) t.match(address, /^localhost:812[456]$/)
    }
  )

  deployment('containers configured with only host names form a cluster', 3, async (t, nodes, machines) => {
    const names = ['axonserver-1', 'axonserver-2', 'axonserver-3']
    const hosts = new Map(names.map((name, i) => [name, namespaces.address(machines[i]!)]))
    for (const machine of machines) namespaces.setHosts(machine, hosts)
    const start = (name: string, i: number) =>
      nodes.deploy(name, {
        machine: machines[i]!,
        hostname: name,
        properties: { '_.autocluster.first': 'axonserver-1', '_.autocluster.contexts': '_admin,default' },
        env: { AXONIQ_LICENSE: '/axonserver/config/axoniq.license' }
      })
    await Promise.all(names.map(start))
    await nodes.formed(names)
    t.same(membersOf(await nodes.contexts('axonserver-2')), { _admin: names, default: names })
    for (const name of names)
      t.notMatch(nodes.server(name).output, / ERROR /, 'starting simultaneously logs no errors')
    const addresses = await nodes.quicktest(machines[1]!, ...names)
    for (const address of addresses) t.match(address, /^axonserver-[123]:8124$/)
  })

  deployment('a StatefulSet scales from one pod to three', 3, async (t, nodes, machines) => {
    const domain = 'axonserver.running-ee.svc.cluster.local'
    const names = ['axonserver-0', 'axonserver-1', 'axonserver-2']
    const hosts = new Map<string, string>()
    const resolveAll = () => {
      for (const machine of machines) namespaces.setHosts(machine, hosts)
    }
    resolveAll()
    /** As in Kubernetes, the name of a pod resolves only after its readiness probe has succeeded. */
    const start = async (name: string) => {
      const machine = machines[names.indexOf(name)]!
      await nodes.deploy(name, {
        machine,
        hostname: name,
        properties: {
          '_.autocluster.first': `axonserver-0.${domain}`,
          '_.autocluster.contexts': '_admin,default',
          '_.domain': domain,
          '_.internal-domain': domain
        },
        env: { AXONIQ_LICENSE: '/axonserver/license/axoniq.license' }
      })
      t.equal(
        (await fetch(`${nodes.server(name).url}/actuator/info`)).status,
        200,
        `${name} is ready without its peers`
      )
      hosts.set(`${name}.${domain}`, namespaces.address(machine))
      resolveAll()
    }
    await start('axonserver-0')
    await nodes.settled('axonserver-0')
    await append(nodes, 'axonserver-0')
    await Promise.all(names.slice(1).map(start))
    await nodes.formed(names)
    t.same(membersOf(await nodes.contexts('axonserver-1')), { _admin: names, default: names })

    await nodes.server('axonserver-2').stop()
    await append(nodes, 'axonserver-1')
    t.same(membersOf(await nodes.contexts('axonserver-0')).default, names, 'a stopped pod stays registered')
    await start('axonserver-2')
    await nodes.settled('axonserver-2')
    const addresses = await nodes.quicktest(machines[0]!, `axonserver-1.${domain}`)
    t.match(addresses, [/^axonserver-[012]\.axonserver\.running-ee\.svc\.cluster\.local:8124$/])
  })

  deployment(
    'one StatefulSet per node forms a cluster, and an unresolved placeholder is reported',
    4,
    async (t, nodes, machines) => {
      const names = ['axonserver-1', 'axonserver-2', 'axonserver-3']
      const [internal, external] = ['running-ee.svc.cluster.local', '__PUBLIC_DOMAIN__']
      const assignHosts = (podMachines: readonly number[]) => {
        const hosts = names.flatMap((name, i) =>
          [internal, external].map(
            domain => [`${name}.${domain}`, namespaces.address(podMachines[i]!)] as const
          )
        )
        for (const machine of machines) namespaces.setHosts(machine, new Map(hosts))
      }
      const start = (name: string, machine: number) =>
        nodes.deploy(name, {
          machine,
          hostname: `${name}-0`,
          properties: {
            '_.autocluster.first': `axonserver-1.${internal}`,
            '_.autocluster.contexts': '_admin,default',
            '_.enterprise.licenseDirectory': './license',
            '_.domain': external,
            '_.internal-domain': internal
          },
          env: { AXONIQ_AXONSERVER_NAME: name, AXONIQ_AXONSERVER_HOSTNAME: name }
        })
      assignHosts(machines)
      await Promise.all(names.map((name, i) => start(name, machines[i]!)))
      await nodes.formed(names)
      t.match(nodes.server('axonserver-1').output, /__PUBLIC_DOMAIN__ looks like an unresolved placeholder/)
      const addresses = await nodes.quicktest(machines[0]!, ...names.map(name => `${name}.${internal}`))
      for (const address of addresses) t.match(address, /^axonserver-[123]\.__PUBLIC_DOMAIN__:8124$/)

      await nodes.server('axonserver-3').stop('SIGKILL')
      await append(nodes, 'axonserver-1')
      assignHosts([machines[0]!, machines[1]!, machines[3]!])
      await start('axonserver-3', machines[3]!)
      await until('the new pod resumes as the existing member', async () => {
        const list = await nodes.succeed('axonserver-1', 'cluster')
        return list.match(/^axonserver-\d .*\*$/gm)?.length === 3
      })
      await nodes.settled('axonserver-3')
      t.same(membersOf(await nodes.contexts('axonserver-3')), { _admin: names, default: names })
    }
  )

  deployment(
    'a single pod accepts a short application token with a warning',
    1,
    async (t, nodes, machines) => {
      const machine = machines[0]!
      namespaces.setHosts(machine, new Map([['axonserver-0', namespaces.address(machine)]]))
      const { output } = await nodes.deploy('axonserver', {
        machine,
        hostname: 'axonserver-0',
        properties: {
          '_.accesscontrol.enabled': 'true',
          '_.accesscontrol.token': 'my-token',
          '_.standalone': 'true'
        }
      })
      t.match(output, /accesscontrol\.admin-token is not set/)
      t.match(output, /the User token is shorter than 16 characters/)
      t.equal((await fetch(`${nodes.server('axonserver').url}/actuator/info`)).status, 200)
      t.same(await nodes.quicktest(machine, '--token=my-token', 'axonserver-0'), ['axonserver-0:8124'])
      t.match(
        await nodes.runLocally('axonserver', 'contexts'),
        /^default /m,
        'the system token works without an admin token'
      )
    }
  )
}

/** Returns the properties that the example's start script writes. */
function localNode(number: number, contexts: string): NodeDeployment['properties'] {
  return {
    '_.name': `node-${number}`,
    '_.hostname': 'localhost',
    'server.port': 8023 + number,
    '_.port': 8123 + number,
    '_.internal-port': 8223 + number,
    '_.autocluster.first': 'localhost',
    '_.autocluster.contexts': contexts
  }
}

/** Returns the sorted names of the primaries of each context. */
function membersOf(contexts: readonly ListedContext[]): Record<string, string[]> {
  return Object.fromEntries(
    contexts.map(({ context, roles }) => [
      context,
      roles
        .filter(({ role }) => role === 'PRIMARY')
        .map(({ node }) => node)
        .sort()
    ])
  )
}

let aggregates = 0
async function append(nodes: DeployedNodes, name: string, count = 1): Promise<void> {
  const client = new EventClient(nodes.server(name).address)
  try {
    await client.append(`aggregate-${aggregates++}`, 0, count)
  } finally {
    client.close()
  }
}

/** Appends `count` events in batches of 1,000, and returns the last token. */
async function appendMany(nodes: DeployedNodes, name: string, count: number): Promise<number> {
  const client = new EventClient(nodes.server(name).address)
  try {
    for (let done = 0; done < count; done += 1000) await client.append(`many-${done}`, 0, 1000)
    return await client.lastToken()
  } finally {
    client.close()
  }
}

/** Returns the token of the last event in the node's local replica, or -1 if there is none. */
async function lastStored(nodes: DeployedNodes, name: string): Promise<number> {
  const response = await fetch(`${nodes.server(name).url}/actuator/health`)
  const health = (await response.json()) as {
    components: { localEventStore: { details: Record<string, number> } }
  }
  return health.components.localEventStore.details['default.lastEvent'] ?? -1
}
