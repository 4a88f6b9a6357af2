import type { Consensus } from '../../consensus/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { ClusterRpc } from '../rpc/protocol.js'

/**
 * Resolves with true only if this node or a connected node has applied the member's removal from the group. A member that was disconnected
 * during its removal is never notified, so it has to poll its peers.
 */
export async function isMemberRemoved(
  group: number,
  member: number,
  {
    consensus,
    rpc,
    connected
  }: Pick<ClusterDeps, 'rpc' | 'connected'> & { readonly consensus: Pick<Consensus, 'status'> }
): Promise<boolean> {
  if (consensus.status(group)?.role === 'removed') return true
  const responses = await Promise.all(
    connected().map(node => rpc.call(node, ClusterRpc.removal, { group, member }).catch(() => undefined))
  )
  return responses.some(response => response?.isRemoved)
}
