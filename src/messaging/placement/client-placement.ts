import { ServerError } from '../../wire/index.js'
import type { ClientDescription } from '../clients/client-registry.js'
import type { MessagingComponents } from '../components.js'
import type { ServingNode } from '../peers/served-contexts.js'
import { nodeStoppingError } from '../shutdown-gate.js'
import { type CutOffMonitor, OBSERVERS } from './cut-off-monitor.js'
import { countClients, type NodeLoads } from './node-loads.js'

export interface ClientPlacementDeps extends Pick<MessagingComponents, 'served' | 'clients' | 'admission'> {
  /** The name of this node. */
  readonly node: string
  /** The client counts of the other nodes, or undefined if this node has no peer transport. */
  readonly loads: NodeLoads | undefined
  readonly cutOff: CutOffMonitor
}

/** A node that can accept a client, with its address and current load. */
export type NodeWithLoad = ServingNode & NodeCandidate

/** A node that a client may be assigned to. */
interface NodeCandidate {
  readonly name: string
  readonly tags: Readonly<Record<string, string>>
  /** Number of clients of the context that are connected to the node. */
  clients: number
  /** How many of the node's `clients` belong to the same component as the client that is being assigned. */
  readonly sameComponent: number
}

interface TaggedClient {
  readonly tags: ReadonlyMap<string, string>
}

const OBSERVER = { clientId: OBSERVERS, componentName: '', tags: new Map<string, string>() }

/** Decides which node a client should connect to. */
export class ClientPlacement {
  constructor(private readonly deps: ClientPlacementDeps) {
    const { clients, loads, node } = deps
    clients.addListener({ clientConnected: ({ context }) => loads?.arrived(node, context) })
  }

  /**
   * Returns the node that a client should connect to. Returns undefined on a standalone node, which accepts every client itself. Throws
   * AXONIQ-1302 if the context does not exist, and AXONIQ-1400 if no node is available or the client should ask another node first.
   * Omit `client` for an observer, which does not affect where the others are placed.
   */
  assignNode(
    context: string,
    client: Pick<ClientDescription, 'clientId' | 'tags' | 'componentName'> = OBSERVER
  ): ServingNode | undefined {
    const { admission, cutOff, loads, node, served } = this.deps
    if (!served.isInCluster) {
      admission.checkHandlerStream(context)
      return undefined
    }
    const best = chooseNode(client, this.candidates(context, client.componentName), node)
    if (best === undefined) {
      if (admission.isLeaving) throw nodeStoppingError()
      const message = `${node} cannot reach any node that serves clients of context ${context}. Connect to another node, or retry later.`
      throw new ServerError('AXONIQ-1400', message)
    }
    if (
      !this.#hasLeader(best.name, context) &&
      cutOff.refuses(context, client.clientId, client.componentName)
    ) {
      // `myelin/client` recognizes this refusal by its text.
      const message = `${node} cannot reach the leader of context ${context}. Connect to another node, or retry if there is none.`
      throw new ServerError('AXONIQ-1400', message)
    }
    if (client !== OBSERVER) loads?.expect(best.name, context)
    return best
  }

  /** Returns the nodes that accept clients of the context, with their client counts. Throws AXONIQ-1302 for an unknown context. */
  candidates(context: string, component: string): NodeWithLoad[] {
    const { admission, clients, cutOff, loads, node, served } = this.deps
    const nodes = served.nodesOf(context)
    if (nodes === undefined) {
      const message = `Context "${context}" does not exist. Create it, or correct the context in the client's configuration.`
      throw new ServerError('AXONIQ-1302', message)
    }
    const others = nodes.filter(({ name }) => name !== node)
    const ready = others.filter(({ name }) => loads?.acceptsClients(name, context) === true)
    const local = admission.isLeaving ? [] : nodes.filter(({ name }) => name === node)
    const usable = cutOff.isCutOff(context)
      ? ready.filter(({ name }) => this.#hasLeader(name, context))
      : [...local, ...ready]
    const caughtUp = usable.filter(({ name }) => !served.isBehind(name, context))
    // A node without a leader still routes messages. The other nodes come last: this node may have just started and not yet polled them.
    const candidates = [caughtUp, usable, local].find(({ length }) => length > 0) ?? others
    return candidates.map(candidate => {
      const counts = candidate.name === node ? countClients(clients) : (loads?.countsOf(candidate.name) ?? [])
      const inContext = counts.filter(count => count.context === context)
      return {
        ...candidate,
        clients: inContext.reduce(
          (sum, count) => sum + count.clients,
          loads?.expectedAt(candidate.name, context) ?? 0
        ),
        sameComponent: inContext.find(count => count.component === component)?.clients ?? 0
      }
    })
  }

  /** Returns whether a node is known to reach the leader of a context. */
  #hasLeader(node: string, context: string): boolean {
    return this.deps.cutOff.leaderlessOn(node)?.has(context) === false
  }
}

/**
 * Returns the best node for a client, or undefined if there are no candidates. Ranks nodes by most matching tags, then fewest clients, then
 * most instances of the same component. A remaining tie goes to `current`, because the client is already connected there.
 */
export function chooseNode<C extends NodeCandidate>(
  client: TaggedClient,
  candidates: readonly C[],
  current: string
): C | undefined {
  return [...candidates].sort(
    (one, other) =>
      countMatchingTags(client, other) - countMatchingTags(client, one) ||
      one.clients - other.clients ||
      other.sameComponent - one.sameComponent ||
      Number(other.name === current) - Number(one.name === current)
  )[0]
}

/** Counts the client's tags that the node also has, with the same value. */
export function countMatchingTags({ tags }: TaggedClient, candidate: Pick<NodeCandidate, 'tags'>): number {
  let count = 0
  for (const [name, value] of tags) if (candidate.tags[name] === value) count++
  return count
}
