import { freePorts } from '../../test/support/free-ports.js'
import { until } from '../../test/support/until.js'
import { Connection } from '../grpc/connection.js'
import { FieldCursor, field, message } from '../grpc/protobuf.js'
import { type Peer, PeerProcess, type PeerSystem, systemOf } from './peer.js'
import { ENTITY, EVENT_TYPE, MESSAGE_ID, METADATA, PAYLOAD, Template } from './sample-event.js'
import type { ConnectOptions } from './system.js'

const PUT = new Template(
  message(field(1, `account/${ENTITY}`), field(2, MESSAGE_ID, EVENT_TYPE, JSON.stringify(METADATA), PAYLOAD))
)

export interface Etcd extends PeerSystem {
  /** Waits until all members know the same leader, and moves it to the front of `processes`. */
  settle(): Promise<void>
}

/** etcd with its default settings. An append is an unconditional put of a new key. */
export const ETCD: Peer<Etcd> = {
  name: 'etcd',
  programs: ['etcd'],
  installation: 'apt-get install etcd-server, or a current release from etcd.io',
  async start(program, nodes) {
    const ports = await freePorts(2 * nodes)
    const url = (index: number) => `http://127.0.0.1:${ports[index]}`
    const members = ports.slice(0, nodes).map((_, node) => `etcd-${node}=${url(nodes + node)}`)
    const processes = members.map((_, node) => {
      const options = {
        name: `etcd-${node}`,
        'listen-client-urls': url(node),
        'advertise-client-urls': url(node),
        'listen-peer-urls': url(nodes + node),
        'initial-advertise-peer-urls': url(nodes + node),
        'initial-cluster': members.join(),
        logger: 'zap',
        'log-level': 'error'
      }
      return new PeerProcess(ports[node]!, [
        program,
        ...Object.entries(options).map(([name, value]) => `--${name}=${value}`)
      ])
    })
    const settle = () =>
      until('etcd has a leader', async () => {
        const all = await Promise.all(processes.map(({ port }) => status(port).catch(() => undefined)))
        const leader = all.findIndex(
          one => one !== undefined && all.every(other => other?.leader === one.member)
        )
        if (leader >= 0) processes.unshift(...processes.splice(leader, 1))
        return leader >= 0
      })
    const connect = async ({ node = 0 }: ConnectOptions = {}) => {
      const connection = await Connection.open(processes[node]!.port)
      return {
        append: (entity: number) => connection.call('/etcdserverpb.KV/Put', PUT.fill(entity)),
        close: () => connection.close()
      }
    }
    await Promise.all(processes.map(one => one.start()))
    await settle()
    return Object.assign(systemOf(this.name, processes), { connect, settle })
  }
}

/** Returns the ids of a member and of its leader. They lose their lowest bits, but remain distinct. */
async function status(port: number): Promise<{ member: number; leader: number }> {
  const connection = await Connection.open(port)
  const ids = { member: -1, leader: 0 }
  const cursor = new FieldCursor()
  await connection
    .call('/etcdserverpb.Maintenance/Status', message(), (bytes, from, to) => {
      if (cursor.reset(bytes, from, to).find(1) && cursor.enter().find(2)) ids.member = cursor.value
      if (cursor.reset(bytes, from, to).find(4)) ids.leader = cursor.value
    })
    .finally(() => connection.close())
  return ids
}
