import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type pg from 'pg'
import type { Test } from 'tap'
import { startDatabase } from '../../client/projections/postgres-server.js'
import type { RaftProcess } from '../../cluster/processes/raft-process.js'
import { DCB_CONTEXT, RaftProcesses } from '../../cluster/processes/raft-processes.js'
import { type LinkRule, TcpProxy } from '../../cluster/processes/tcp-proxy.js'
import { buildConnector } from '../../support/axon-connector.js'
import { testDirectory } from '../../support/test-directory.js'
import { BoxOffice, type Properties } from '../box-office.js'

/** Keeps calls in flight for most of the time, so that a fault interrupts some whose changes are already stored. */
export const LATENCY: readonly [LinkRule, LinkRule] = [
  { delayMs: 0, held: false },
  { delayMs: 10, held: false }
]

/** One instance of the application, across its restarts. */
export class Instance {
  process!: BoxOffice

  #starts = 0

  constructor(
    readonly name: string,
    /** Its connections to the nodes. */
    readonly links: readonly TcpProxy[],
    private readonly spawn: () => BoxOffice,
    private readonly properties: Properties
  ) {}

  get clientId(): string {
    return `${this.name}-${this.#starts}`
  }

  /** Callers keep getting the previous process until the new one serves. */
  async start(): Promise<void> {
    this.#starts++
    const started = this.spawn()
    const outcome = await started.start({ ...this.properties, 'axon.axonserver.client-id': this.clientId })
    this.process = started
    assert.equal(outcome, 'ok started')
  }
}

/** Three nodes, two instances of the application, and their database. Every link between nodes and instances can be cut. */
export class Deployment {
  private constructor(
    readonly cluster: RaftProcesses,
    readonly instances: readonly Instance[],
    readonly database: pg.Pool
  ) {}

  static async start(t: Test, options: Properties): Promise<Deployment> {
    const classPath = await buildConnector()
    const directory = testDirectory(t)
    const { server, pool } = await startDatabase(t)
    t.teardown(() => pool.end())
    await pool.query('CREATE TABLE guest_lists (show text PRIMARY KEY, guests text[])')
    const cluster = await RaftProcesses.start({
      proxies: true,
      dcb: true,
      machines: Array(3).fill({ host: 'localhost', prefix: [] }),
      properties: { 'myelin.grpc.bind-address': '127.0.0.1', 'myelin.raft.leader-balance-interval': '0' }
    })
    t.teardown(() => cluster.remove())
    const properties = {
      'axon.axonserver.servers': cluster.nodes.map(node => node.grpcAddress).join(),
      'axon.axonserver.context': DCB_CONTEXT,
      'jdbc-url': `jdbc:postgresql://127.0.0.1:${server.port}/postgres?user=bench`,
      ...options
    }
    const instances: Instance[] = []
    for (const [name, ip] of Object.entries({ first: '127.0.0.2', second: '127.0.0.3' })) {
      // A node redirects clients to the addresses that the others advertise. So `localhost` must lead each instance to its own proxies.
      const hosts = join(directory, name)
      writeFileSync(hosts, `${ip} localhost\n`)
      const links = await Promise.all(cluster.nodes.map(node => linkTo(t, node, ip)))
      const spawn = () => {
        const office = new BoxOffice(classPath, `-Djdk.net.hosts.file=${hosts}`)
        t.teardown(() => office.kill())
        return office
      }
      const instance = new Instance(name, links, spawn, properties)
      // One after the other, because the first creates the table of tokens.
      await instance.start()
      instances.push(instance)
    }
    return new Deployment(cluster, instances, pool)
  }

  /** Returns the node to which an instance is connected, if the cluster knows of one. All nodes must be running. */
  async nodeOf({ clientId }: Instance): Promise<RaftProcess | undefined> {
    const response = await fetch(`${this.cluster.nodes[0]!.server.url}/v1/components/clients`)
    const clients = (await response.json()) as { name: string; axonServerNode: string }[]
    const node = clients.find(({ name }) => name === clientId)?.axonServerNode
    return this.cluster.nodes.find(({ name }) => name === node)
  }
}

async function linkTo(t: Test, { server }: RaftProcess, ip: string): Promise<TcpProxy> {
  const link = await TcpProxy.listen(server.grpcPort, ip)
  t.teardown(() => link.close())
  link.forwardTo(server.grpcPort)
  link.apply(...LATENCY)
  return link
}
