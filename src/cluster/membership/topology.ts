import type { Consensus } from '../../consensus/index.js'
import type { PeerAddress, PeerLink } from '../../peers/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { Relocation } from './relocation.js'

export interface TopologyOptions {
  /** The name of this node. */
  readonly node: string
  readonly admin: AdminGroup
  readonly relocation: Relocation
  readonly link: PeerLink
  readonly consensus: Pick<Consensus, 'locateMembers'>
}

/** Configures the peer network with this node's cluster id and the nodes to stay connected to. */
export class Topology {
  #abandoned: string | undefined

  constructor(private readonly options: TopologyOptions) {}

  /** Updates the peer network from the current metadata. */
  update(): void {
    const { node, admin, relocation, consensus } = this.options
    consensus.locateMembers(relocation.nodesOfMembers())
    const { metadata, membershipState } = admin
    if (membershipState?.kind === 'joining') {
      this.set(membershipState.cluster, new Map(Object.entries(membershipState.nodes)))
      return
    }
    const others = metadata.nodes
      .filter(({ member, name }) => member !== admin.ownId && name !== node)
      .map(other => relocation.addressOf(other))
    this.set(
      metadata.cluster,
      new Map(others.map(other => [other.name, { host: other.internalHost, port: other.internalPort }]))
    )
  }

  set(cluster: string | undefined, nodes: ReadonlyMap<string, PeerAddress>): void {
    if (cluster !== undefined && cluster === this.#abandoned) return
    this.options.link.setCluster(cluster)
    this.options.link.setMembers(nodes)
  }

  /** Disconnects from a cluster before quorum-loss recovery, and never connects under its id again. */
  abandon(cluster: string, temporaryId: string): void {
    this.#abandoned = cluster
    this.set(temporaryId, new Map())
  }
}
