import { type Client, connect } from '../../../src/client/entry.js'
import { demand } from '../../simulation/world/violation.js'
import { type Fault, heal } from './faults.js'
import type { RaftProcess } from './raft-process.js'
import type { RaftProcesses } from './raft-processes.js'
import { settled } from './role-faults.js'

/** Twice what the manual promises, because five servers and their clients share the machine. */
export const PROGRESS_DEADLINE_MS = 20_000
const SETTLE_DEADLINE_MS = 60_000

/** Returns whether `from` can no longer connect to `to`. Clients still reach every node. */
type Partition = (from: RaftProcess, to: RaftProcess, victim: RaftProcess, leader: RaftProcess) => boolean

export const PARTITIONS = {
  'loses all peers': (from, to, victim) => from === victim || to === victim,
  'cannot dial': (from, _, victim) => from === victim,
  'cannot be dialled': (_, to, victim) => to === victim,
  'loses only the leader': (from, to, victim, leader) =>
    [from, to].includes(victim) && [from, to].includes(leader)
} satisfies Record<string, Partition>

/** Silently holds back all bytes on the partition's links, until `heal`. */
export function cut(
  processes: RaftProcesses,
  partition: Partition,
  victim: RaftProcess,
  leader: RaftProcess
) {
  for (const from of processes.nodes)
    for (const to of processes.nodes)
      if (from !== to && partition(from, to, victim, leader))
        processes.link(from, to).apply({ delayMs: 0, held: true })
}

/** Connects a client that knows all core nodes, and starts on `first`. */
export function connectTo(
  { core }: RaftProcesses,
  first: RaftProcess,
  clientId: string,
  context = 'default'
): Promise<Client> {
  const servers = [first, ...core.filter(node => node !== first)].map(node => node.grpcAddress)
  return connect({
    ...first.clientOptions,
    servers,
    clientId,
    context,
    direct: true,
    random: () => 0.5,
    onError() {}
  })
}

/**
 * Partitions that last until a client of the affected node has moved. They check the rule that a client that can reach a quorum makes
 * progress: its append succeeds, and its open stream delivers that event.
 */
export const partitionFaults: Readonly<Record<string, Fault>> = Object.fromEntries(
  Object.entries(PARTITIONS).map(([name, partition]) => [`a client's node ${name}`, faultOf(partition)])
)

function faultOf(partition: Partition): Fault {
  return async ({ processes, random, clients }) => {
    // During a membership change, the nodes that remain may not form a quorum.
    await settled(processes, SETTLE_DEADLINE_MS)
    await processes.serving()
    const leader = await processes.leader(clients.context)
    const victims = processes.core.filter(
      node => node !== leader || partition !== PARTITIONS['loses only the leader']
    )
    const victim = victims[random.below(victims.length)]!
    const client = await connectTo(processes, victim, `progress-${random.below(2 ** 30)}`, clients.context)
    try {
      const signal = AbortSignal.timeout(PROGRESS_DEADLINE_MS)
      const received = new Set<string>()
      const from = await client.events.head()
      const streaming = (async () => {
        for await (const { id } of client.events.stream({ from, signal })) received.add(id)
      })().catch(() => {})
      const progress = async () => {
        const id = await clients.appendThrough(client, signal)
        while (id !== undefined && !received.has(id) && !signal.aborted)
          await Promise.race([streaming, new Promise(resolve => setTimeout(resolve, 20))])
        demand(id !== undefined && received.has(id), 'client progress', () => {
          return `a client of ${victim.name} ${id === undefined ? 'cannot append' : 'receives no events'}`
        })
      }
      await progress()
      cut(processes, partition, victim, leader)
      const startedMs = performance.now()
      await progress()
      const role = victim === leader ? 'the leader' : 'a follower'
      return `${victim.name}, ${role}; progress after ${Math.round(performance.now() - startedMs)} ms`
    } finally {
      await heal({ processes })
      await client.close()
    }
  }
}
