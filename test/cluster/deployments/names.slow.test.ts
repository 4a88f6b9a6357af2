import t from 'tap'
import { EventClient } from '../../support/event-client.js'
import { until } from '../../support/until.js'
import { Namespaces } from '../processes/namespaces.js'
import { DeployedNodes } from './deployed-nodes.js'

interface Myself {
  readonly name: string
  readonly hostName: string
  readonly internalHostName: string
  readonly grpcPort: number
  readonly httpPort: number
  readonly grpcInternalPort: number
}

const MACHINES = 5
const skipReason = Namespaces.unavailableReason()
if (skipReason !== undefined) t.plan(0, skipReason)
else {
  const namespaces = Namespaces.create(MACHINES)
  t.teardown(() => namespaces.remove())
  const setHosts = (machine: number, hosts: Record<string, number>) =>
    namespaces.setHosts(
      machine,
      new Map(Object.entries(hosts).map(([name, other]) => [name, namespaces.address(other)]))
    )

  t.test("clients use a node's external name and port, and peers use the internal ones", async t => {
    const nodes = new DeployedNodes(namespaces)
    t.teardown(() => nodes.remove())
    const client = 3
    for (const machine of [0, 1, 2]) setHosts(machine, { 'box.example.com': 0, 'inside.private': 1, shop: 2 })
    setHosts(client, { 'box.example.com': 0, 'outside.public': 1, shop: 2 })

    await nodes.deploy('unnamed', { machine: 0, hostname: 'box.example.com' })
    t.match(await myself(nodes, 'unnamed'), {
      name: 'box',
      hostName: 'box.example.com',
      internalHostName: 'box.example.com',
      grpcPort: 8124,
      httpPort: 8024,
      grpcInternalPort: 8224
    })
    const named = {
      '_.name': 'archive',
      '_.hostname': 'outside',
      '_.domain': 'public',
      '_.internal-hostname': 'inside',
      '_.internal-domain': 'private',
      '_.port': 9124,
      '_.internal-port': 9224,
      'server.port': 9024
    }
    const archive = { machine: 1, hostname: 'box2.example.com', properties: named }
    await nodes.deploy('archive', archive)
    await nodes.deploy('shop', {
      machine: 2,
      hostname: 'box3.example.com',
      properties: { '_.hostname': 'shop' }
    })
    t.match(await myself(nodes, 'shop'), { name: 'box3', hostName: 'shop', internalHostName: 'shop' })

    await nodes.succeed('archive', 'init-cluster')
    for (const name of ['unnamed', 'shop'])
      await nodes.succeed(name, 'register-node', '-h', 'inside.private', '-p', '9224')
    await nodes.settled('archive')
    const members = (await nodes.contexts('shop'))[0]!.roles.map(({ node }) => node)
    t.same(members.sort(), ['archive', 'box', 'box3'])
    const addresses = await nodes.quicktest(client, 'box.example.com', 'outside.public:9124', 'shop')
    for (const address of addresses)
      t.match(address, /^(box\.example\.com:8124|outside\.public:9124|shop:8124)$/)

    await nodes.server('archive').stop()
    for (const [change, expected] of [
      [
        { '_.name': 'attic' },
        /archive at inside\.private:9224, but was started as attic at inside\.private:9224/
      ],
      [{ '_.internal-port': 9225 }, /was started as archive at inside\.private:9225/],
      [
        { '_.internal-hostname': 'cellar' },
        /was started as archive at cellar\.private:9224.* restore the previous values of /
      ]
    ] as const) {
      const start = nodes.deploy('archive', { ...archive, properties: { ...named, ...change } })
      await t.rejects(start, expected, `refuses to start with a changed ${Object.keys(change)}`)
    }
    await nodes.deploy('archive', {
      ...archive,
      properties: { ...named, '_.hostname': 'shop', '_.port': 9125 }
    })
    await until('the other nodes know the new client address', async () => {
      const list = await nodes.succeed('unnamed', 'cluster')
      return /archive\s.*shop\.public.*9125/.test(list)
    })
  })

  t.test('a node without peers adopts the new host name of its container', async t => {
    const nodes = new DeployedNodes(namespaces)
    t.teardown(() => nodes.remove())
    const machine = 4
    const env = { AXONIQ_AXONSERVER_STANDALONE: 'true' }
    for (const [i, hostname] of ['3f2a9c1b77d0', '90be11c2aa4f', 'c0ffee123456'].entries()) {
      setHosts(machine, { [hostname]: machine })
      const server = await nodes.deploy('node', { machine, hostname, env })
      const client = new EventClient(nodes.server('node').address)
      await client.append('a', i, 1)
      // The application below appends one event as well.
      t.equal(
        await client.lastToken(),
        2 * i,
        'the earlier events survive, and the next append is accepted immediately'
      )
      client.close()
      t.same(await nodes.quicktest(machine, 'localhost'), [`${hostname}:8124`])
      await until('the context list shows the new name', async () => {
        const contexts = await nodes.contexts('node')
        return contexts.length === 2 && contexts.every(({ leader }) => leader === hostname)
      })
      await server.stop(i === 0 ? 'SIGKILL' : 'SIGTERM')
    }
  })
}

async function myself(nodes: DeployedNodes, name: string): Promise<Myself> {
  return (await (await fetch(`${nodes.server(name).url}/v1/public/me`)).json()) as Myself
}
