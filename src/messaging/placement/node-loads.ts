import type { Timer } from '../../kernel/index.js'
import { defineRpc, type RpcClient } from '../../peers/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type { MessagingComponents } from '../components.js'

/** The number of clients that one component has on a node, in one context. */
export interface ClientCount {
  readonly context: string
  readonly component: string
  readonly clients: number
}

/** The state of a node that serves a context's clients, but has not reached its leader for longer than an election takes. */
export interface CutOff {
  /** Whether another node is known to reach the leader. Otherwise the context may have no leader at all. */
  readonly isCertain: boolean
  /** The number of the context's clients that are still connected to the node. */
  readonly clients: number
}

/** A context that a node serves, but whose leader it cannot reach. */
export interface LeaderlessContext {
  readonly context: string
  /** Absent while an election may still be under way, and if the context is known to have no leader. */
  readonly cutOff?: CutOff
}

/** A node's response to `NODE_LOAD_RPC`. */
export interface NodeLoad {
  readonly counts: readonly ClientCount[]
  /** Whether the node is about to stop and accepts no new clients. */
  readonly isLeaving: boolean
  readonly leaderless: readonly LeaderlessContext[]
  /** Whether the node can also connect to the one that asks. */
  readonly reachesCaller: boolean
}

/** The rpc that returns a node's client counts. Without `readsLeaderless`, a leaderless node of release 0.5 claims to be leaving. */
export const NODE_LOAD_RPC = defineRpc<{ readonly readsLeaderless: true }, NodeLoad>('/myelin.Clients/Load')
/** How long a redirected client counts toward the load of its target node. After that, the target's own report includes the client. */
const EXPECTED_MS = 3_000
const EXPECTED_MAX = 10_000

interface Expected {
  readonly node: string
  readonly context: string
  readonly untilMs: number
}

export interface NodeLoadsDeps extends Pick<MessagingComponents, 'clock' | 'served'> {
  readonly rpc: RpcClient
}

/**
 * Tracks the client counts of the other nodes, and which leaders they reach. It polls them, because in a one-way partition a node that
 * accepts connections may be unable to open one and report by itself.
 */
export class NodeLoads {
  readonly #loads = new Map<string, NodeLoad>()
  readonly #leaderless = new WeakMap<NodeLoad, ReadonlyMap<string, LeaderlessContext>>()
  #expected: Expected[] = []
  #timer: Timer

  constructor(
    private readonly deps: NodeLoadsDeps,
    private readonly intervalMs: number,
    delayMs: number
  ) {
    deps.served.onChange(() => this.#removeDisconnected())
    this.#timer = deps.clock.after(delayMs, () => {
      this.#timer = deps.clock.every(intervalMs, () => void this.#poll())
      void this.#poll()
    })
  }

  /** The nodes that have reported their load. */
  get nodes(): Iterable<string> {
    return this.#loads.keys()
  }

  /** The nodes that answer this one, but cannot connect to it. Whatever they report by themselves is out of date. */
  get unheard(): string[] {
    return [...this.#loads].flatMap(([node, { reachesCaller }]) => (reachesCaller ? [] : node))
  }

  /** Returns true if the node has reported its load, is not about to stop, and does not lack the context's leader. */
  acceptsClients(node: string, context: string): boolean {
    return this.#loads.get(node)?.isLeaving === false && this.leaderlessOn(node)?.has(context) !== true
  }

  /** Returns the contexts whose leader a node cannot reach, by name. Undefined if the node has not said. */
  leaderlessOn(node: string): ReadonlyMap<string, LeaderlessContext> | undefined {
    const load = this.#loads.get(node)
    return load && this.#leaderless.get(load)
  }

  /** Records that a node is about to stop. */
  markLeaving(node: string): void {
    this.#loads.set(node, { counts: [], isLeaving: true, leaderless: [], reachesCaller: true })
  }

  countsOf(node: string): readonly ClientCount[] {
    return this.#loads.get(node)?.counts ?? []
  }

  /** Returns the number of clients that were recently directed to a node and may be missing from its reported count. */
  expectedAt(node: string, context: string): number {
    const nowMs = this.deps.clock.monotonicMs()
    return this.#expected.filter(
      client => client.untilMs > nowMs && client.node === node && client.context === context
    ).length
  }

  /** Records that a client was directed to a node. */
  expect(node: string, context: string): void {
    const nowMs = this.deps.clock.monotonicMs()
    this.#expected = this.#expected.filter(({ untilMs }) => untilMs > nowMs).slice(1 - EXPECTED_MAX)
    this.#expected.push({ node, context, untilMs: nowMs + EXPECTED_MS })
  }

  /** Records that an expected client has connected to `node`. From now on, that node's own report includes the client. */
  arrived(node: string, context: string): void {
    const index = this.#expected.findIndex(client => client.node === node && client.context === context)
    if (index >= 0) this.#expected.splice(index, 1)
  }

  stop(): void {
    this.#timer.cancel()
  }

  /** Discards the loads of disconnected nodes, so that a returning node must report again before it receives clients. */
  #removeDisconnected(): void {
    const connected = new Set(this.deps.served.otherNodes)
    for (const node of this.#loads.keys()) if (!connected.has(node)) this.#loads.delete(node)
  }

  async #poll(): Promise<void> {
    const { rpc, served } = this.deps
    const before = new Map(this.#loads)
    const request = { readsLeaderless: true } as const
    const { responses } = await rpc.broadcast(served.otherNodes, NODE_LOAD_RPC, request, this.intervalMs)
    for (const [node, load] of responses) {
      // Ignore a stale response. The node may have announced its shutdown or disconnected while the broadcast waited for other nodes.
      if (this.#loads.get(node) === before.get(node)) this.#loads.set(node, load)
      this.#leaderless.set(load, new Map(load.leaderless.map(one => [one.context, one])))
    }
  }
}

/** Counts the local clients by context and component. */
export function countClients(clients: ClientRegistry): ClientCount[] {
  const counts = new Map<string, { context: string; component: string; clients: number }>()
  for (const { context, componentName: component } of clients.all()) {
    const key = `${context}\n${component}`
    const count = counts.get(key) ?? { context, component, clients: 0 }
    counts.set(key, count)
    count.clients++
  }
  return [...counts.values()]
}
