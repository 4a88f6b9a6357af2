import {
  type Cluster,
  ClusterToken,
  type ContextRecord,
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
  type ServingNode,
  type ServingNodesProvider
} from '../../src/messaging/index.js'
import { Departures } from './departures.js'

/** Keeps each client on a node whose role lets it route the messages of the client's context. */
@injectable()
export class ClientPlacement implements ServingNodesProvider {
  /** The contexts whose messages this node routes. */
  #served: ReadonlySet<string> = new Set()
  /** The subset of `#served` whose clients this node is handing over. */
  #departed: ReadonlySet<string> = new Set()
  /** The contexts that have taken part in a switch-over, each with its id and name revision. */
  #switched: ReadonlyMap<string, string> = new Map()
  readonly #departures: Departures

  constructor(
    @inject(ClusterToken) private readonly cluster: Cluster,
    @inject(ContextRouter) private readonly router: ContextRouter,
    @inject(MessagingToken) private readonly messaging: Pick<Messaging, 'closeContext'>
  ) {
    this.#departures = new Departures(cluster.options.clock)
  }

  start(): void {
    this.#disconnectUnservedClients()
    this.cluster.onMetadataChange(() => this.#disconnectUnservedClients())
    this.cluster.reports.plugins.onChange(() => this.#disconnectUnservedClients())
    this.#departures.onEnd(() => this.#disconnectUnservedClients())
  }

  /** Returns the nodes that route the messages of each context. */
  contexts(): Map<string, (NodeInfo & Pick<ServingNode, 'isPrimary' | 'isDeparting'>)[]> {
    const { cluster, router } = this
    const { metadata } = cluster.admin
    const own = toNodeInfo(cluster.options.describe(), true)
    // A standalone node may have no record. In a cluster, a renamed node is listed under its old name until the rename is recorded.
    if (metadata.nodes.length === 0)
      return new Map(metadata.contexts.map(({ name }) => [name, [{ ...own, isPrimary: true }]]))
    const connected = new Set(cluster.connected())
    const nodes = new Map(metadata.nodes.map(node => [node.name, toNodeInfo(node, connected.has(node.name))]))
    if (cluster.record !== undefined) nodes.set(cluster.record.name, own)
    const describe = (node: string, state: Pick<ServingNode, 'isPrimary' | 'isDeparting'>) => {
      const info = nodes.get(node)
      return info === undefined ? [] : { ...info, ...state }
    }
    const departing = this.#findDeparting()
    return new Map(
      metadata.contexts.map(context => [
        context.name,
        [
          ...router
            .messagingMembers(context)
            .flatMap(({ node, role }) => describe(node, { isPrimary: role === 'PRIMARY' })),
          ...departing(context).flatMap(node => describe(node, { isPrimary: false, isDeparting: true }))
        ]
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
    this.#departures.onEnd(listener)
  }

  /** Returns a function that lists the nodes that are handing a context's clients over. One that lacks a plugin gets no time for that. */
  #findDeparting(): (context: ContextRecord) => string[] {
    const { admin, reports } = this.cluster
    const nodesOf = (context: ContextRecord) => this.router.messagingMembers(context).map(({ node }) => node)
    this.#departures.update(
      new Map(admin.metadata.contexts.map(context => [context.group, nodesOf(context)]))
    )
    return ({ group, contextId }) =>
      this.#departures.of(group).filter(node => !reports.plugins.lacks(node, contextId))
  }

  /** Disconnects the clients of contexts that this node no longer serves, so that they reconnect to other nodes. */
  #disconnectUnservedClients(): void {
    const { metadata } = this.cluster.admin
    const isAlone = metadata.nodes.length === 0
    const departing = this.#findDeparting()
    const served = metadata.contexts.filter(context => isAlone || this.router.servesMessages(context))
    const departed = metadata.contexts.filter(context => departing(context).includes(this.router.node))
    const names = new Set([...served, ...departed].map(({ name }) => name))
    // A node that has been unregistered no longer knows the contexts that it was leaving.
    const isElsewhere = (name: string) => metadata.find(name) !== undefined || this.#departed.has(name)
    const switched = new Map(
      metadata.contexts.flatMap(({ name, contextId, nameRevision }) =>
        nameRevision === undefined ? [] : [[name, `${contextId}/${nameRevision}`] as const]
      )
    )
    // Subscription queries and the reports of event processors must not outlast the events that they are based on.
    const hasOtherEvents = (name: string) =>
      switched.has(name) && switched.get(name) !== this.#switched.get(name)
    for (const name of this.#served)
      if (!names.has(name) || hasOtherEvents(name)) this.messaging.closeContext(name, isElsewhere(name))
    this.#served = names
    this.#switched = switched
    this.#departed = new Set(departed.map(({ name }) => name))
  }
}
