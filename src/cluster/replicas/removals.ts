import type { Consensus } from '../../consensus/index.js'
import type { RpcClient } from '../../peers/index.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { FOUNDER } from '../metadata/records.js'
import { ClusterRpc } from '../rpc/protocol.js'

/** Finds out whether a group has removed a member. A member that was disconnected at the time is not told, so it has to ask. */
export class Removals {
  constructor(
    private readonly rpc: RpcClient,
    private readonly consensus: Pick<Consensus, 'status'>
  ) {}

  /** True only if a node has applied the removal. */
  async has(group: number, member: number, nodes: readonly string[]): Promise<boolean> {
    if (this.consensus.status(group)?.role === 'removed') return true
    const answers = await Promise.all(
      nodes.map(node => this.rpc.call(node, ClusterRpc.removal, { group, member }).catch(() => undefined))
    )
    // While a node of release 0.2.0 starts or joins, it wrongly tells the founder that it is removed. It never sends `hasConfiguration`.
    const isFounder = group === ADMIN_GROUP && member === FOUNDER
    return answers.some(answer => answer?.isRemoved && (!isFounder || answer.hasConfiguration))
  }
}
