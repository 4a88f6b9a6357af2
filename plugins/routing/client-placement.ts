import {
  type Cluster,
  ClusterToken,
  ContextRouter,
  type NodeInfo,
  toNodeInfo
} from '../../src/cluster/index.js'
import { inject, injectable } from '../../src/kernel/di/decorators.js'
import {
  type Messaging,
  MessagingToken,
  type Rules,
  rulesOf,
  type ServingNodesProvider
} from '../../src/messaging/index.js'

/** Keeps each client on a node whose role lets it route the messages of the client's context. */
@injectable()
export class ClientPlacement implements ServingNodesProvider {
  /** The contexts whose clients may connect to this node. */
  #served: ReadonlySet<string> = new Set()

  constructor(
    @inject(ClusterToken) private readonly cluster: Cluster,
    @inject(ContextRouter) private readonly router: ContextRouter,
    @inject(MessagingToken) private readonly messaging: Pick<Messaging, 'closeContext'>
  ) {}

  start(): void {
    this.#disconnectUnservedClients()
    this.cluster.onMetadataChange(() => this.#disconnectUnservedClients())
    this.cluster.reports.plugins.onChange(() => this.#disconnectUnservedClients())
  }

  /** Returns the nodes that a client may connect to, for each context. */
  contexts(): Map<string, (NodeInfo & { readonly isPrimary: boolean })[]> {
    const { cluster, router } = this
    const { metadata } = cluster.admin
    const own = toNodeInfo(cluster.options.describe(), true)
    // A standalone node may have no record. In a cluster, a renamed node is listed under its old name until the rename is recorded.
    if (metadata.nodes.length === 0)
      return new Map(metadata.contexts.map(({ name }) => [name, [{ ...own, isPrimary: true }]]))
    const connected = new Set(cluster.connected())
    const nodes = new Map(metadata.nodes.map(node => [node.name, toNodeInfo(node, connected.has(node.name))]))
    if (cluster.record !== undefined) nodes.set(cluster.record.name, own)
    return new Map(
      metadata.contexts.map(context => [
        context.name,
        router.messagingMembers(context).flatMap(({ node, role }) => {
          const info = nodes.get(node)
          return info === undefined ? [] : { ...info, isPrimary: role === 'PRIMARY' }
        })
      ])
    )
  }

  leaderless(unheard: readonly string[]): string[] {
    return this.router.leaderlessContexts(unheard)
  }

  isBehind(node: string, context: string): boolean {
    const record = this.cluster.admin.metadata.find(context)
    return record !== undefined && this.cluster.reports.isBehind(node, record.group)
  }

  rules(context: string): Rules {
    return rulesOf(this.cluster.admin.metadata.find(context)?.metaData)
  }

  onChange(listener: () => void): void {
    this.cluster.onChange(listener)
    this.cluster.reports.plugins.onChange(listener)
  }

  /** Disconnects the clients of contexts that this node no longer serves, so that they reconnect to other nodes. */
  #disconnectUnservedClients(): void {
    const { metadata } = this.cluster.admin
    const isAlone = metadata.nodes.length === 0
    const served = metadata.contexts.filter(context => isAlone || this.router.servesMessages(context))
    const names = new Set(served.map(({ name }) => name))
    for (const name of this.#served)
      if (!names.has(name)) this.messaging.closeContext(name, metadata.find(name) !== undefined)
    this.#served = names
  }
}
