import {
  defineRpc,
  type NodeCalls,
  type NodeService,
  RpcClient,
  rpcHandler
} from '../../../src/peers/index.js'
import type { RouteResolver } from '../../../src/wire/grpc/index.js'
import {
  type AccessGate,
  type CallRights,
  encodeCaller,
  forwardedRights,
  type Interception,
  ServerError
} from '../../../src/wire/index.js'
import { readUnhandled } from './entity-events.js'
import { type PageRequest, readPage } from './event-pages.js'
import { createNodeStatsReader, type NodeStats, type StatsSources } from './node-stats.js'
import { readRelated } from './related-events.js'
import type { EventPage } from './state.js'

const STATS = defineRpc<object, NodeStats>('/myelin.Dashboard/Figures', { timeoutMs: 900 })
const eventsRpc = (name: string) =>
  defineRpc<PageRequest & { readonly caller?: string }, EventPage>(`/myelin.Dashboard/${name}`, {
    timeoutMs: 10_000
  })
const EVENTS = eventsRpc('Events')
/** The same rpc, as release 0.5 calls it for requests with `tag` or `related`. */
const SELECTED_EVENTS = eventsRpc('SelectedEvents')

export interface ClusterReaderSources extends StatsSources {
  readonly routes: RouteResolver
  readonly interception: Interception
  readonly access: AccessGate | undefined
}

/** Reads stats and events from the nodes that hold them, and serves this node's stats and events to other nodes. */
export class ClusterReader implements NodeService {
  readonly methods: NodeService['methods']
  readonly #rpc: RpcClient
  readonly #localStats: ReturnType<typeof createNodeStatsReader>

  constructor(
    private readonly sources: ClusterReaderSources,
    calls: NodeCalls
  ) {
    this.#rpc = new RpcClient(calls, sources.clock)
    this.#localStats = createNodeStatsReader(sources)
    this.methods = [
      rpcHandler(STATS, () => this.#localStats()),
      ...[EVENTS, SELECTED_EVENTS].map(rpc =>
        rpcHandler(rpc, ({ caller, ...request }) => {
          const authorized = { operation: 'LIST_EVENTS', context: request.context } as const
          return this.#localEvents(request, forwardedRights(caller || undefined, authorized, sources.access))
        })
      )
    ]
  }

  /** Returns the stats of this node and all connected nodes, by node name. Nodes that do not respond in time are omitted. */
  async stats(): Promise<ReadonlyMap<string, NodeStats>> {
    const { administration } = this.sources
    const others = administration
      .nodes()
      .filter(({ name, connected }) => connected && name !== administration.node)
      .map(({ name }) => name)
    const [own, { responses }] = await Promise.all([
      this.#localStats(),
      this.#rpc.broadcast(others, STATS, {})
    ])
    return new Map([[administration.node, own], ...responses])
  }

  /** Reads a page of events for a caller, from a node that serves the context's reads. Throws AXONIQ-1302 for an unknown context. */
  async events(request: PageRequest, rights: CallRights): Promise<EventPage> {
    const { administration, routes } = this.sources
    const { context } = request
    if (!administration.contexts().some(listed => listed.context === context))
      throw new ServerError('AXONIQ-1302', `The context ${context} does not exist`)
    const node = routes.nodeFor(context, 'store') ?? routes.node
    if (node === routes.node) return this.#localEvents(request, rights)
    return this.#rpc.call(node, EVENTS, { ...request, caller: encodeCaller({ rights, context }) })
  }

  async #localEvents(request: PageRequest, rights: CallRights): Promise<EventPage> {
    const { eventStore, interception } = this.sources
    const { context } = request
    const read = request.related ? readRelated : readPage
    const store = eventStore.get(context)
    const page = await read(store, request, interception.begin({ context, rights }))
    return request.unhandled ? { ...page, unhandled: await readUnhandled(store, request) } : page
  }
}
