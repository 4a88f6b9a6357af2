import { groupBy, type Timer } from '../../kernel/index.js'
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

export interface ClientBalancerDeps extends Pick<MessagingComponents, 'clock' | 'clients' | 'served'> {
  /** The name of this node. */
  readonly node: string
  readonly placement: ClientPlacement
  readonly moves: ClientMover
}

/** Fraction of a node's excess clients to move in one round. The excess is the number of clients above the average per node. */
const SURPLUS_FRACTION = 1 / 4

/** Periodically moves some local clients to nodes that have fewer clients or match their tags better. */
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
    for (const [context, local] of groupBy(clients.all(), client => client.context)) {
      if (!served.peers.get(context)?.length) continue
      for (const client of this.#selectClients(context, local)) {
        this.#movedAtMs = clock.monotonicMs()
        this.deps.moves.move(client.clientId, 'another node has fewer clients', context)
      }
    }
  }

  /** Selects the clients to move. The longest-connected clients go first, so that no client is moved twice in a row. */
  #selectClients(context: string, connected: readonly ConnectedClient[]): ConnectedClient[] {
    const { clients, node, placement } = this.deps
    const local = connected.filter(client => !clients.isMoving(client.clientId, context))
    const moving: ConnectedClient[] = []
    const candidates = placement.candidates(context, '')
    const current = candidates.find(({ name }) => name === node)
    if (current === undefined) return moving
    const max = movesMax(candidates, current)
    for (const client of local) {
      const best = chooseNode(client, candidates, node)
      if (best === undefined || !isImprovement(client, current, best)) continue
      moving.push(client)
      best.clients++
      current.clients--
      if (moving.length >= max) break
    }
    return moving
  }
}

/** A move must improve the tag match or strictly improve the balance; otherwise the client would be moved back. */
function isImprovement(client: ConnectedClient, current: NodeWithLoad, best: NodeWithLoad): boolean {
  if (countMatchingTags(client, best) > countMatchingTags(client, current)) return true
  return best.name !== current.name && best.clients + 1 < current.clients
}

function movesMax(candidates: readonly NodeWithLoad[], current: NodeWithLoad): number {
  const average = candidates.reduce((sum, { clients }) => sum + clients, 0) / candidates.length
  return Math.max(1, Math.ceil((current.clients - average) * SURPLUS_FRACTION))
}
