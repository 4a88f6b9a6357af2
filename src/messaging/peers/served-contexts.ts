import { formatAddress } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import { NO_RULES, type Rules } from '../rules.js'

/** A node that clients of a context can be directed to. */
export interface ServingNode {
  readonly name: string
  /** The host name advertised to clients. */
  readonly hostName: string
  readonly grpcPort: number
  readonly httpPort: number
  /** Whether this node can reach the described node. Always true in the entry for this node. */
  readonly connected: boolean
  /** Whether the node votes in the context's elections. */
  readonly isPrimary: boolean
  readonly tags: Readonly<Record<string, string>>
  /** Set while a node that has lost its role hands its clients over. It gets no new ones, but still routes the messages in progress. */
  readonly isDeparting?: boolean
}

/** The interface through which the cluster tells messaging which nodes serve clients. */
export interface ServingNodesProvider {
  /** Returns every context of the cluster with the nodes that serve its clients, possibly including this node. */
  contexts(): ReadonlyMap<string, readonly ServingNode[]>
  /** Registers a listener that is called whenever the result of `contexts` may have changed. */
  onChange(listener: () => void): void
  /** Returns the contexts whose leader this node cannot reach at the moment. It is polled. The `unheard` nodes cannot connect to this one. */
  leaderless(unheard: readonly string[]): readonly string[]
  /** Returns whether a node's replica of a context has to catch up, so that the node forwards its reads. */
  isBehind(node: string, context: string): boolean
  rules(context: string): Rules
}

const NONE: ReadonlyMap<string, readonly ServingNode[]> = new Map()

/** Tracks which nodes serve the clients of each context, as last reported by the cluster. A standalone node serves all its contexts. */
export class ServedContexts {
  #contexts = NONE
  #cluster: ServingNodesProvider | undefined
  #peers: ReadonlyMap<string, readonly string[]> = new Map()
  #knownPeers: ReadonlyMap<string, readonly string[]> = new Map()
  #kept: ReadonlySet<string> = new Set()
  readonly #listeners = new Set<() => void>()

  constructor(private readonly node: string) {}

  /** Starts tracking the cluster's view, and notifies the listeners immediately. */
  follow(peers: ServingNodesProvider): void {
    this.#cluster = peers
    const refresh = () => {
      this.#update(peers.contexts())
      for (const listener of this.#listeners) listener()
    }
    peers.onChange(refresh)
    refresh()
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** All contexts of the cluster, whether or not this node serves them. */
  get contexts(): string[] {
    return [...this.#contexts.keys()]
  }

  get isInCluster(): boolean {
    return this.#cluster !== undefined
  }

  isBehind(node: string, context: string): boolean {
    return this.#cluster?.isBehind(node, context) ?? false
  }

  /** Returns the current rules of a context. */
  rules(context: string): Rules {
    return this.#cluster?.rules(context) ?? NO_RULES
  }

  /** Returns the connected nodes that serve clients of a context, including this node. Returns undefined for an unknown context. */
  nodesOf(context: string): readonly ServingNode[] | undefined {
    return this.#contexts.get(context)?.filter(({ connected, isDeparting }) => connected && !isDeparting)
  }

  /** Like `nodesOf`, but includes disconnected nodes. */
  allNodesOf(context: string): readonly ServingNode[] {
    return this.#contexts.get(context)?.filter(({ isDeparting }) => !isDeparting) ?? []
  }

  /** For each context that this node serves, the other connected nodes that also serve it. */
  get peers(): ReadonlyMap<string, readonly string[]> {
    return this.#peers
  }

  /** Like `peers`, but includes disconnected nodes. */
  get knownPeers(): ReadonlyMap<string, readonly string[]> {
    return this.#knownPeers
  }

  /** The other nodes that serve clients of any context and are connected. */
  get otherNodes(): readonly string[] {
    return this.#others(true)
  }

  /** The other nodes that serve clients of any context but are disconnected. */
  get disconnectedNodes(): readonly string[] {
    return this.#others(false)
  }

  /** Whether there is another node that this node's clients could move to. */
  get hasPeers(): boolean {
    return [...this.#peers.values()].some(nodes => nodes.length > 0)
  }

  /** Returns whether this node routes the messages of a context. Unlike `keeps`, this stays true while it hands its clients over. */
  serves(context: string): boolean {
    return !this.isInCluster || this.#peers.has(context)
  }

  /** Returns whether the clients of a context may stay on this node, and send new messages. */
  keeps(context: string): boolean {
    return !this.isInCluster || this.#kept.has(context)
  }

  /** Throws AXONIQ-1400 if this node does not serve clients of the context. */
  check(context: string): void {
    if (this.keeps(context)) return
    const [other] = this.nodesOf(context) ?? []
    const advice =
      other === undefined
        ? 'No connected node serves the context. Retry later.'
        : `Connect to ${other.name} (${formatAddress(other.hostName, other.grpcPort)}).`
    throw new ServerError(
      'AXONIQ-1400',
      `${this.node} does not serve clients of context ${context}. ${advice}`
    )
  }

  #others(isConnected: boolean): string[] {
    const names = new Set<string>()
    for (const nodes of this.#contexts.values())
      for (const { name, connected } of nodes) if (connected === isConnected) names.add(name)
    names.delete(this.node)
    return [...names]
  }

  #update(contexts: ReadonlyMap<string, readonly ServingNode[]>): void {
    this.#contexts = contexts
    const served = [...contexts].filter(([, nodes]) => nodes.some(({ name }) => name === this.node))
    const isStaying = ({ name, isDeparting }: ServingNode) => name === this.node && !isDeparting
    this.#kept = new Set(served.flatMap(([context, nodes]) => (nodes.some(isStaying) ? context : [])))
    const othersOf = (nodes: readonly ServingNode[]) =>
      nodes.map(({ name }) => name).filter(name => name !== this.node)
    this.#knownPeers = new Map(served.map(([context, nodes]) => [context, othersOf(nodes)]))
    this.#peers = new Map(
      served.map(([context, nodes]) => [context, othersOf(nodes.filter(({ connected }) => connected))])
    )
  }
}
