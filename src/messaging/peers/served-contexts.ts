import { formatAddress } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClientNode, MessagingPeers } from './messaging-peers.js'

const NONE: ReadonlyMap<string, readonly ClientNode[]> = new Map()

/** Which nodes serve the clients of which contexts, as last reported by the cluster. A node without a cluster serves all its contexts. */
export class ServedContexts {
  #contexts = NONE
  #isInCluster = false
  /** Contexts whose clients this node serves, with the connected other nodes that do. */
  #peers: ReadonlyMap<string, readonly string[]> = new Map()
  #knownPeers: ReadonlyMap<string, readonly string[]> = new Map()
  readonly #listeners = new Set<() => void>()

  constructor(private readonly node: string) {}

  follow(peers: MessagingPeers): void {
    this.#isInCluster = true
    const look = () => {
      this.#look(peers.contexts())
      for (const listener of this.#listeners) listener()
    }
    peers.onChange(look)
    look()
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  get isInCluster(): boolean {
    return this.#isInCluster
  }

  /** Connected nodes that serve clients of the context, this one included. Undefined: there is no such context. */
  nodesOf(context: string): readonly ClientNode[] | undefined {
    return this.#contexts.get(context)?.filter(({ connected }) => connected)
  }

  /** Contexts whose clients this node serves, with the names of the connected other nodes that do, too. */
  get peers(): ReadonlyMap<string, readonly string[]> {
    return this.#peers
  }

  /** The same, including nodes that are not connected (yet). */
  get knownPeers(): ReadonlyMap<string, readonly string[]> {
    return this.#knownPeers
  }

  /** Connected other nodes that serve clients of any context. */
  get otherNodes(): readonly string[] {
    return this.#others(true)
  }

  /** The other nodes that serve clients of any context, and are not connected. */
  get disconnectedNodes(): readonly string[] {
    return this.#others(false)
  }

  /** Clients of this node can move to another node. */
  get hasPeers(): boolean {
    return [...this.#peers.values()].some(nodes => nodes.length > 0)
  }

  serves(context: string): boolean {
    return !this.#isInCluster || this.#peers.has(context)
  }

  /** Throws if this node does not serve clients of the context. */
  check(context: string): void {
    if (this.serves(context)) return
    const [other] = this.nodesOf(context) ?? []
    const advice =
      other === undefined
        ? 'No node that serves them is connected: try again later.'
        : `Connect to ${other.name} (${formatAddress(other.hostName, other.grpcPort)}).`
    throw new ServerError('AXONIQ-1400', `${this.node} does not serve clients of ${context}. ${advice}`)
  }

  #others(isConnected: boolean): string[] {
    const names = new Set<string>()
    for (const nodes of this.#contexts.values())
      for (const { name, connected } of nodes) if (connected === isConnected) names.add(name)
    names.delete(this.node)
    return [...names]
  }

  #look(contexts: ReadonlyMap<string, readonly ClientNode[]>): void {
    this.#contexts = contexts
    const served = [...contexts].filter(([, nodes]) => nodes.some(({ name }) => name === this.node))
    const othersOf = (nodes: readonly ClientNode[]) =>
      nodes.map(({ name }) => name).filter(name => name !== this.node)
    this.#knownPeers = new Map(served.map(([context, nodes]) => [context, othersOf(nodes)]))
    this.#peers = new Map(
      served.map(([context, nodes]) => [context, othersOf(nodes.filter(({ connected }) => connected))])
    )
  }
}
