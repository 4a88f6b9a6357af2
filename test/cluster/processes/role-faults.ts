import { systemClock, TIMED_OUT, withTimeout } from '../../../src/kernel/index.js'
import type { SeededRandom } from '../../../src/storage/testing.js'
import type { ListedContext } from '../../support/cluster-processes.js'
import type { Fault, FaultContext } from './faults.js'
import type { RaftProcess } from './raft-process.js'
import type { RaftProcesses } from './raft-processes.js'

export const ROLES = ['PRIMARY', 'ACTIVE_BACKUP', 'PASSIVE_BACKUP', 'MESSAGING_ONLY']
const RETRY_TIMEOUT_MS = 20_000
const RESPONSE_TIMEOUT_MS = 5000

/** Membership changes to the nodes that are not always PRIMARY. The next fault does not wait for a change to complete. */
export const roleFaults: Readonly<Record<string, Fault>> = {
  'change a role': async context => {
    const node = anyOf(context.processes.others, context.random)
    return changeRole(context, node, anyOf(ROLES, context.random))
  },
  'change a role and kill the node': async context => {
    const node = anyOf(context.processes.others, context.random)
    const description = await changeRole(context, node, anyOf(ROLES, context.random))
    await new Promise(resolve => setTimeout(resolve, context.random.below(500)))
    await node.kill()
    await node.start()
    return description
  },
  'leave and join again': async ({ processes, random }) => {
    const node = anyOf(processes.others, random)
    const left = await request(processes.core, 'DELETE', `/v1/cluster/${node.name}`)
    const joined = await join(processes, node)
    return `${node.name}: ${left}, ${joined}`
  }
}

/** Waits until every node is a member and no change is pending. */
export async function settled(processes: RaftProcesses, deadlineMs: number): Promise<void> {
  const endMs = performance.now() + deadlineMs
  for (const node of processes.others) await join(processes, node)
  for (;;) {
    const contexts = JSON.parse(
      await processes.core[0]!.admin.list('/v1/public/context', String)
    ) as ListedContext[]
    const isMember = ({ name }: RaftProcess) =>
      contexts.every(({ roles }) => roles.some(member => member.node === name))
    if (contexts.every(({ changePending, leader }) => !changePending && leader !== null)) {
      if (processes.nodes.every(isMember)) return
    }
    if (performance.now() > endMs) throw new Error(`changes are pending: ${JSON.stringify(contexts)}`)
    await new Promise(resolve => setTimeout(resolve, 100))
  }
}

export async function changeRole(
  { processes, clients }: FaultContext,
  { name }: RaftProcess,
  role: string
): Promise<string> {
  return `${name} ${role}: ${await request(processes.core, 'POST', `/v1/context/${clients.context}/${name}?role=${role}`)}`
}

/** Registers a node, retrying until it has joined. Has no effect if the node is already a member. */
async function join({ core }: RaftProcesses, node: RaftProcess): Promise<string> {
  const first = { internalHostName: core[0]!.server.host, internalGrpcPort: core[0]!.internalPort }
  return request([node], 'POST', '/v1/cluster', first)
}

/** Sends a request to the nodes in turn until one executes it. Returns `done`, or the last error on timeout. */
async function request(
  nodes: readonly RaftProcess[],
  method: 'POST' | 'DELETE',
  path: string,
  body?: object
): Promise<string> {
  const endMs = performance.now() + RETRY_TIMEOUT_MS
  for (let i = 0; ; i++) {
    const node = nodes[i % nodes.length]!
    const limits = { clock: systemClock, timeoutMs: RESPONSE_TIMEOUT_MS }
    const failure = await withTimeout(limits, () => node.admin.change(method, path, body)).then(
      result => (result === TIMED_OUT ? 'timed out' : undefined),
      (error: Error) => error.message
    )
    // An earlier attempt that got no response may have removed the node.
    if (failure === undefined || (method === 'DELETE' && failure.includes('AXONIQ-1301'))) return 'done'
    if (performance.now() > endMs) return failure.slice(0, 200)
    await new Promise(resolve => setTimeout(resolve, 200))
  }
}

export function anyOf<T>(items: readonly T[], random: SeededRandom): T {
  return items[random.below(items.length)]!
}
