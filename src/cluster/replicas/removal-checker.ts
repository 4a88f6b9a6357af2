import type { Consensus } from '../../consensus/index.js'
import type { RpcClient } from '../../peers/index.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { BOOTSTRAP_MEMBER_ID } from '../metadata/records.js'
import { ClusterRpc } from '../rpc/protocol.js'

/**
 * Checks whether a group has removed a member. A member that was disconnected at the time is never notified, so it has to poll its peers.
 */
export class RemovalChecker {
  constructor(
    private readonly rpc: RpcClient,
    private readonly consensus: Pick<Consensus, 'status'>
  ) {}

  /** Resolves with true only if this node or one of `nodes` has applied the removal. */
  async isRemoved(group: number, member: number, nodes: readonly string[]): Promise<boolean> {
    if (this.consensus.status(group)?.role === 'removed') return true
    const responses = await Promise.all(
      nodes.map(node => this.rpc.call(node, ClusterRpc.removal, { group, member }).catch(() => undefined))
    )
    // While starting or joining, release 0.2.0 wrongly reports the bootstrap member as removed. It never sends `hasConfiguration`.
    const isBootstrapMember = group === ADMIN_GROUP && member === BOOTSTRAP_MEMBER_ID
    return responses.some(
      response => response?.isRemoved && (!isBootstrapMember || response.hasConfiguration)
    )
  }
}
