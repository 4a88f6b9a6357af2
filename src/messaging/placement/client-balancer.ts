import type { Timer } from '../../kernel/index.js'
import type { ConnectedClient } from '../clients/client-registry.js'
import type { MessagingComponents } from '../components.js'
import type { ClientMover } from './client-mover.js'
import { type ClientPlacement, chooseNode, countMatchingTags, type NodeWithLoad } from './client-placement.js'

/** Settings for the automatic rebalancing of clients across nodes. */
export interface BalancingOptions {
  readonly enabled: boolean
  /** Delay between startup and the first check. */
  readonly delayMs: number
  readonly intervalMs: number
  /** Minimum time between two rounds that move clients. */
  readonly rateMs: number
}

export interface ClientBalancerDeps
  extends Pick<MessagingComponents, 'clock' | 'clients' | 'served' | 'commands' | 'queries'> {
  /** The name of this node. */
  readonly node: string
  readonly placement: ClientPlacement
  readonly moves: ClientMover
  /** See `MessagingDeps.idleTimesMs`. */
  idleTimesMs(): ReadonlyMap<string, number> | undefined
}

/** Fraction of a node's excess clients to move in one round. The excess is the number of clients above the average per node. */
const SURPLUS_FRACTION = 1 / 4
/** A client is idle once it has had no work for this long. A short pause between two calls says nothing about when the next one starts. */
const IDLE_MS = 10_000
/** A smaller difference in clients between two nodes is never a large imbalance, whatever their ratio. */
const LARGE_DIFFERENCE_MIN = 10

/**
 * Periodically moves some local clients to nodes that have fewer clients or match their tags better. A move is not free: the Java connector
 * fails the calls that start while it reconnects, and those that last five more seconds. So a busy client stays, unless the imbalance
 * is large.
 */
export class ClientBalancer {
  #timer: Timer | undefined
  #movedAtMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly options: BalancingOptions,
    private readonly deps: ClientBalancerDeps
  ) {
    if (!options.enabled) return
    const { clock } = deps
    this.#timer = clock.after(options.delayMs, () => {
      this.#timer = clock.every(options.intervalMs, () => this.#rebalance())
      this.#rebalance()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #rebalance(): void {
    const { clients, clock, served } = this.deps
    if (clock.monotonicMs() - this.#movedAtMs < this.options.rateMs) return
    const idleTimesMs = this.deps.idleTimesMs()
    for (const [context, local] of Map.groupBy(clients.all(), client => client.context)) {
      if (!served.peers.get(context)?.length) continue
      for (const client of this.#selectClients(context, local, idleTimesMs)) {
        this.#movedAtMs = clock.monotonicMs()
        this.deps.moves.move(client.clientId, 'another node has fewer clients', context)
      }
    }
  }

  /** Selects the clients to move. Of the idle ones, the longest-connected go first, so that no client is moved twice in a row. */
  #selectClients(
    context: string,
    connected: readonly ConnectedClient[],
    idleTimesMs: ReadonlyMap<string, number> | undefined
  ): ConnectedClient[] {
    const { clients, node, placement } = this.deps
    const moving: ConnectedClient[] = []
    const candidates = placement.candidates(context, '')
    const current = candidates.find(({ name }) => name === node)
    if (current === undefined) return moving
    const max = Math.max(1, Math.ceil((current.clients - averageOf(candidates)) * SURPLUS_FRACTION))
    const handling = this.#handlingClients(context)
    const local = connected
      .filter(({ clientId }) => !clients.isMoving(clientId, context))
      .map(client => {
        const idleMs = handling.has(client.clientId) ? 0 : (idleTimesMs?.get(client.peer ?? '') ?? IDLE_MS)
        return { client, idleMs: Math.min(idleMs, IDLE_MS) }
      })
      .sort((one, other) => other.idleMs - one.idleMs)
    for (const { client, idleMs } of local) {
      const best = chooseNode(client, candidates, node)
      if (best === undefined || !isImprovement(client, current, best)) continue
      if (idleMs < IDLE_MS && !isLargeImbalance(noWorseFor(client, current, candidates), current, best))
        continue
      moving.push(client)
      best.clients++
      current.clients--
      if (moving.length >= max) break
    }
    return moving
  }

  /** Returns the ids of the clients that owe a response, or may send an update at any moment. Their connections can be silent meanwhile. */
  #handlingClients(context: string): Set<string> {
    const { pending } = this.deps.commands.context(context)
    const { streams, subscriptions } = this.deps.queries.context(context)
    const handlers = [
      ...Array.from(pending.values(), ({ handler }) => handler),
      ...[...streams].filter(({ tasks }) => tasks.size > 0),
      ...subscriptions.handlers()
    ]
    return new Set(handlers.flatMap(handler => handler?.clientId ?? []))
  }
}

/** A move must improve the tag match or strictly improve the balance; otherwise the client would be moved back. */
function isImprovement(client: ConnectedClient, current: NodeWithLoad, best: NodeWithLoad): boolean {
  if (countMatchingTags(client, best) > countMatchingTags(client, current)) return true
  return best.name !== current.name && best.clients + 1 < current.clients
}

/** Returns the nodes that match the client's tags at least as well as its current one. The others may be empty by design. */
function noWorseFor(
  client: ConnectedClient,
  current: NodeWithLoad,
  nodes: readonly NodeWithLoad[]
): NodeWithLoad[] {
  return nodes.filter(node => countMatchingTags(client, node) >= countMatchingTags(client, current))
}

/**
 * Returns whether the imbalance justifies failing calls. Restarting one of n nodes leaves the others with n / (n - 1) times the average,
 * which is never more than twice.
 */
function isLargeImbalance(
  candidates: readonly NodeWithLoad[],
  current: NodeWithLoad,
  best: NodeWithLoad
): boolean {
  return current.clients > 2 * averageOf(candidates) && current.clients - best.clients >= LARGE_DIFFERENCE_MIN
}

function averageOf(candidates: readonly NodeWithLoad[]): number {
  return candidates.reduce((sum, { clients }) => sum + clients, 0) / candidates.length
}
