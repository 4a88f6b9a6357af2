import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ContextRecord } from '../metadata/records.js'
import { ClusterRpc } from '../rpc/protocol.js'
import type { NodeReports } from './node-reports.js'

type TransferOptions = ClusterDeps & { readonly reports: NodeReports }

const RETRY_MS = 50
/** An operator who names no target wants the context off its node, usually for maintenance. Afterwards, that node should lead again. */
const UNNAMED_PIN_MS = 3600_000

/**
 * Transfers the leadership of a context to `to` on behalf of an operator, and pins it there. Without `to`, it chooses the best candidate,
 * and the pin expires after an hour. Resolves with the name of the new leader's node.
 */
export async function transferLeadership(
  context: ContextRecord,
  to: string | undefined,
  options: TransferOptions
): Promise<string> {
  const { node, consensus, reports, rpc } = options
  const { group } = context
  const leader = await moveLeadership(context, to, options)
  const forMs = to === undefined ? UNNAMED_PIN_MS : undefined
  if (leader === node) await consensus.pinLeader(group, forMs)
  else await rpc.call(leader, ClusterRpc.pinLeader, { group, forMs })
  reports.notify()
  return leader
}

/**
 * Scripts transfer leadership right after creating a context, so this waits up to `waitForLeaderMs` for the first election. If the target
 * node is connected, the wait also lasts until that node has responded to the leader.
 */
async function moveLeadership(
  { name, group }: ContextRecord,
  to: string | undefined,
  options: TransferOptions
): Promise<string> {
  const { node, consensus, reports, rpc, connected, clock, waitForLeaderMs } = options
  const deadlineMs = clock.monotonicMs() + waitForLeaderMs
  let hasWaited = false
  for (;;) {
    const leader = reports.leaderOf(group)
    try {
      if (leader === undefined)
        throw new ServerError(
          'AXONIQ-2100',
          `Cannot transfer the leadership of context ${name}, because it has no leader`
        )
      if (leader === to) return to
      if (leader === node) return await consensus.transferLeadership(group, to)
      return (await rpc.call(leader, ClusterRpc.transferLeadership, { group, to })).leader
    } catch (error) {
      const code = error instanceof ServerError ? error.code : undefined
      const isEarly =
        leader === undefined ||
        (to === undefined
          ? hasWaited && code === 'AXONIQ-2100'
          : code === 'AXONIQ-1500' && [node, ...connected()].includes(to))
      if (!isEarly || clock.monotonicMs() >= deadlineMs) throw error
    }
    hasWaited = true
    await reports.waitForChange(RETRY_MS)
  }
}
