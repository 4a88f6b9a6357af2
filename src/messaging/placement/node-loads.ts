import type { Clock, Timer } from '../../kernel/index.js'
import { defineRpc, type RpcClient } from '../../peers/index.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type { ServedContexts } from '../peers/served-contexts.js'

/** How many clients of one component a node has in a context. */
export interface ClientCount {
  readonly context: string
  readonly component: string
  readonly clients: number
}

export interface NodeLoad {
  readonly counts: readonly ClientCount[]
  /** The node is about to stop, and takes no new clients. */
  readonly isLeaving: boolean
}

export const LOAD_RPC = defineRpc<object, NodeLoad>('/myelin.Clients/Load')
/** How long a client that was sent to a node is added to its count. After that, the node itself reports the client. */
const EXPECTED_MS = 3_000
const EXPECTED_MAX = 10_000

interface Expected {
  readonly node: string
  readonly context: string
  readonly untilMs: number
}

export interface NodeLoadsPorts {
  readonly clock: Clock
  readonly rpc: RpcClient
  readonly served: ServedContexts
}

/** How many clients the other nodes have. Asks all of them regularly. */
export class NodeLoads {
  readonly #loads = new Map<string, NodeLoad>()
  #expected: Expected[] = []
  #timer: Timer

  constructor(
    private readonly ports: NodeLoadsPorts,
    private readonly intervalMs: number,
    delayMs: number
  ) {
    ports.served.onChange(() => this.#forgetLost())
    this.#timer = ports.clock.after(delayMs, () => {
      this.#timer = ports.clock.every(intervalMs, () => void this.#ask())
      void this.#ask()
    })
  }

  /** False also for a node that has not reported its clients yet. */
  takesClients(node: string): boolean {
    return this.#loads.get(node)?.isLeaving === false
  }

  /** The node is about to stop. */
  leaves(node: string): void {
    this.#loads.set(node, { counts: [], isLeaving: true })
  }

  countsOf(node: string): readonly ClientCount[] {
    return this.#loads.get(node)?.counts ?? []
  }

  /** Clients that were told to go to the node and may not be counted there yet. */
  expectedAt(node: string, context: string): number {
    const nowMs = this.ports.clock.monotonicMs()
    return this.#expected.filter(
      client => client.untilMs > nowMs && client.node === node && client.context === context
    ).length
  }

  expect(node: string, context: string): void {
    const nowMs = this.ports.clock.monotonicMs()
    this.#expected = this.#expected.filter(({ untilMs }) => untilMs > nowMs).slice(1 - EXPECTED_MAX)
    this.#expected.push({ node, context, untilMs: nowMs + EXPECTED_MS })
  }

  /** One of the clients that were sent to the node has connected there, and the node itself counts it now. */
  arrived(node: string, context: string): void {
    const index = this.#expected.findIndex(client => client.node === node && client.context === context)
    if (index >= 0) this.#expected.splice(index, 1)
  }

  stop(): void {
    this.#timer.cancel()
  }

  /** Forgets disconnected nodes. A node that returns must report again that it is ready. */
  #forgetLost(): void {
    const connected = new Set(this.ports.served.otherNodes)
    for (const node of this.#loads.keys()) if (!connected.has(node)) this.#loads.delete(node)
  }

  async #ask(): Promise<void> {
    const { rpc, served } = this.ports
    const known = new Map(this.#loads)
    const { responses } = await rpc.broadcast(served.otherNodes, LOAD_RPC, {}, this.intervalMs)
    for (const [node, load] of responses) {
      // Ignores an answer that is outdated: while slower nodes answered, the node may have reported its stop or disconnected.
      if (this.#loads.get(node) === known.get(node)) this.#loads.set(node, load)
    }
  }
}

/** The answer to the question of another node. */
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
