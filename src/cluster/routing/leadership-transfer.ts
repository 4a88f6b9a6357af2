import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ContextRecord } from '../metadata/records.js'
import { ClusterRpc } from '../rpc/protocol.js'
import type { NodeReports } from './node-reports.js'

const RETRY_MS = 50

/**
 * Transfers the leadership of a context to `to`, or to the best candidate. Resolves with the name of the new leader's node. Scripts call
 * this right after creating a context, so it waits up to `waitForLeaderMs` for the first election. If the target node is connected, the
 * wait also lasts until that node has responded to the leader.
 */
export async function transferLeadership(
  { name, group }: ContextRecord,
  to: string | undefined,
  options: ClusterDeps & { readonly reports: NodeReports }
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
