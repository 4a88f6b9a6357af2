import type { PeerAddress } from '../../peers/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { peerAddresses } from '../metadata/records.js'
import type { AddressRelocator } from './address-relocator.js'

export interface PeerTopologyUpdaterOptions extends ClusterDeps {
  readonly relocation: AddressRelocator
}

/** Configures the peer network with this node's cluster id and the nodes to stay connected to. */
export class PeerTopologyUpdater {
  #abandoned: string | undefined

  constructor(private readonly options: PeerTopologyUpdaterOptions) {}

  /** Updates the peer network from the current metadata. */
  update(): void {
    const { node, admin, relocation, consensus } = this.options
    consensus.overrideNodeNames(relocation.nodesOfMembers())
    const { metadata, membershipState } = admin
    if (membershipState?.kind === 'joining') {
      this.set(membershipState.cluster, membershipState.nodes)
      return
    }
    const others = metadata.nodes
      .filter(({ member, name }) => member !== admin.ownId && name !== node)
      .map(other => relocation.addressOf(other))
    this.set(metadata.cluster, peerAddresses(others))
  }

  set(cluster: string | undefined, nodes: Readonly<Record<string, PeerAddress>>): void {
    if (cluster !== undefined && cluster === this.#abandoned) return
    this.options.link.setCluster(cluster)
    this.options.link.setMembers(new Map(Object.entries(nodes)))
  }

  /** Disconnects from `cluster` before a quorum-loss recovery. This node never connects with that cluster id again. */
  abandon(cluster: string, temporaryId: string): void {
    this.#abandoned = cluster
    this.set(temporaryId, {})
  }
}
