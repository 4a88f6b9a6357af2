import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../test/support/free-ports.js'
import { until } from '../../test/support/until.js'
import { NatsClient, STREAM } from './nats-client.js'
import { type Peer, PeerProcess, systemOf } from './peer.js'
import type { ConnectOptions } from './system.js'

/** NATS with a JetStream stream that is fsynced before each acknowledgement and replicated to every node. */
export const NATS: Peer = {
  name: 'NATS',
  programs: ['nats-server'],
  installation: 'go install github.com/nats-io/nats-server/v2@latest',
  async start(program, nodes) {
    const ports = await freePorts(2 * nodes)
    const routes = ports.slice(nodes).map(port => `nats://127.0.0.1:${port}`)
    const processes = routes.map((_, node) => {
      const server = new PeerProcess(ports[node]!, [program, '--config', 'nats.conf'])
      const configuration = {
        server_name: `nats-${node}`,
        listen: `127.0.0.1:${server.port}`,
        jetstream: { store_dir: server.directory, sync_interval: 'always' },
        ...(nodes > 1 && { cluster: { name: 'bench', listen: `127.0.0.1:${ports[nodes + node]}`, routes } })
      }
      writeFileSync(join(server.directory, 'nats.conf'), JSON.stringify(configuration, null, 2))
      return server
    })
    const connect = ({ node = 0 }: ConnectOptions = {}) => NatsClient.open(processes[node]!.port)
    for (const server of processes) await server.start()
    await until('the stream has a leader', async () => {
      const leader = await createStream(await connect(), nodes)
      if (leader !== undefined) processes.unshift(...processes.splice(leader, 1))
      return leader !== undefined
    })
    return Object.assign(systemOf(this.name, processes), { connect })
  }
}

/** Creates the stream unless it exists, and resolves with the index of its leader if it has one. */
async function createStream(client: NatsClient, nodes: number): Promise<number | undefined> {
  const stream = { name: STREAM, subjects: [`${STREAM}.*`], storage: 'file', num_replicas: nodes }
  // A cluster that is still forming may never reply.
  const timer = setTimeout(() => client.close(), 2000)
  const reply = await client
    .request(`$JS.API.STREAM.CREATE.${STREAM}`, JSON.stringify(stream))
    .catch(() => '{}')
  clearTimeout(timer)
  client.close()
  const { config, cluster } = JSON.parse(reply) as { config?: object; cluster?: { leader?: string } }
  if (config !== undefined && nodes === 1) return 0
  return cluster?.leader ? Number(cluster.leader.slice('nats-'.length)) : undefined
}
