import { defineRpc, type NodeCalls, type NodeService, RpcClient, rpcHandler } from '../../src/peers/index.js'
import { ServerError } from '../../src/wire/index.js'
import { type PageRequest, readPage } from './event-pages.js'
import { createNodeStatsReader, type EventPosition, type NodeStats, type StatsSources } from './node-stats.js'
import type { EventPage } from './state.js'

const STATS = defineRpc<readonly EventPosition[], NodeStats>('/myelin.Dashboard/Figures', {
  timeoutMs: 900
})
const EVENTS = defineRpc<PageRequest, EventPage>('/myelin.Dashboard/Events', { timeoutMs: 10_000 })

/** Reads stats and events from the nodes that hold them, and serves this node's stats and events to other nodes. */
export class ClusterReader implements NodeService {
  readonly methods: NodeService['methods']
  readonly #rpc: RpcClient
  readonly #localStats: ReturnType<typeof createNodeStatsReader>

  constructor(
    private readonly sources: StatsSources,
    calls: NodeCalls
  ) {
    this.#rpc = new RpcClient(calls, sources.clock)
    this.#localStats = createNodeStatsReader(sources)
    this.methods = [
      rpcHandler(STATS, positions => this.#localStats(positions)),
      rpcHandler(EVENTS, request => this.#localEvents(request))
    ]
  }

  /** Returns the stats of this node and all connected nodes, by node name. Nodes that do not respond in time are omitted. */
  async stats(positions: readonly EventPosition[]): Promise<ReadonlyMap<string, NodeStats>> {
    const { administration } = this.sources
    const others = administration
      .nodes()
      .filter(({ name, connected }) => connected && name !== administration.node)
      .map(({ name }) => name)
    const [own, { responses }] = await Promise.all([
      this.#localStats(positions),
      this.#rpc.broadcast(others, STATS, positions)
    ])
    return new Map([[administration.node, own], ...responses])
  }

  /** Reads a page of events. If this node does not store the context, reads from the leader. Throws AXONIQ-1302 for an unknown context. */
  async events(request: PageRequest): Promise<EventPage> {
    const { administration, eventStore } = this.sources
    const { context } = request
    const found = administration.contexts().find(listed => listed.context === context)
    if (found === undefined) throw new ServerError('AXONIQ-1302', `The context ${context} does not exist`)
    const { leader } = found
    if (eventStore.has(context) || leader === null || leader === administration.node)
      return this.#localEvents(request)
    return this.#rpc.call(leader, EVENTS, request)
  }

  #localEvents(request: PageRequest): Promise<EventPage> {
    return readPage(this.sources.eventStore.get(request.context), request)
  }
}
