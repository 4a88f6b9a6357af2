import { Type } from '../../../src/api/index.js'
import type { Administration, Cluster } from '../../../src/cluster/index.js'
import type { EventStore } from '../../../src/eventstore/index.js'
import { type Clock, coalesced, type HealthCheck, TIMED_OUT, withTimeout } from '../../../src/kernel/index.js'
import {
  defineRpc,
  type NodeCalls,
  type NodeService,
  RpcClient,
  rpcHandler
} from '../../../src/peers/index.js'
import { defineRoute, type HttpRoute, type HttpRoutes } from '../../../src/wire/index.js'
import type { NodeReport, Volume } from './state.js'

const REPORT = defineRpc<object, NodeReport>('/myelin.Dashboard/Report', { timeoutMs: 3000 })
/** Shorter than the timeout of the RPC, so that a node with a hanging volume still reports everything else. */
const VOLUME_TIMEOUT_MS = 2000
/** What each store of the `diskSpace` health component holds. The component names a context's stores `CONTEXT-event` and `CONTEXT-snapshot`. */
const CONTENTS = [
  [/-event$/, 'Events'],
  [/^state$/, 'State store'],
  [/^journal$/, 'Journal']
] as const

export interface NodeReportSources {
  readonly administration: Pick<Administration, 'node' | 'nodes' | 'replicas'>
  readonly cluster: Pick<Cluster, 'repair' | 'quarantine'>
  readonly eventStore: Pick<EventStore, 'stores'>
  readonly calls: NodeCalls
  readonly checks: () => readonly HealthCheck[]
  readonly clock: Clock
}

type Details = Readonly<Record<string, unknown>>
type Space = { readonly path: string; readonly free: number; readonly total: number }

/**
 * Serves the volumes, certificates, replicas, scrub status and quarantine totals of all nodes. The public routes report these for one node
 * each, and a browser may be able to reach only one.
 */
export class NodeReports implements HttpRoutes, NodeService {
  readonly methods: NodeService['methods'] = [rpcHandler(REPORT, () => this.#localReport())]
  readonly routes: readonly HttpRoute[] = [
    defineRoute({
      method: 'GET',
      path: '/internal/dashboard/nodes',
      operation: 'ADMINISTER_NODE',
      summary: 'Get the volumes, certificates, replicas and scrub status of all nodes',
      responses: {
        200: {
          description: 'One report for each node that responded, sorted by name',
          schema: Type.Array(Type.Unsafe<NodeReport>({ type: 'object' })),
          example: [{ node: 'node-1', volumes: [], certificates: {}, replicas: [] }]
        }
      },
      handle: async () => ({ headers: { 'Cache-Control': 'no-store' }, json: await this.#reports() })
    })
  ]
  /** Concurrent requests share one round. */
  readonly #reports: () => Promise<NodeReport[]>
  /** Never runs twice at once, because each query of a hanging volume blocks a thread. */
  readonly #diskSpace: () => Promise<Details>

  constructor(private readonly sources: NodeReportSources) {
    const rpc = new RpcClient(sources.calls, sources.clock)
    this.#reports = coalesced(sources.clock, () => this.#collect(rpc), { isSerial: true })
    this.#diskSpace = coalesced(sources.clock, () => this.#healthDetails('diskSpace'), { isSerial: true })
  }

  async #collect(rpc: RpcClient): Promise<NodeReport[]> {
    const { administration } = this.sources
    const others = administration
      .nodes()
      .filter(({ name, connected }) => connected && name !== administration.node)
      .map(({ name }) => name)
    const [own, { responses }] = await Promise.all([this.#localReport(), rpc.broadcast(others, REPORT, {})])
    return [own, ...responses.values()].sort((one, other) => (one.node < other.node ? -1 : 1))
  }

  async #localReport(): Promise<NodeReport> {
    const { administration, cluster, eventStore, clock } = this.sources
    const diskSpace = await withTimeout({ clock, timeoutMs: VOLUME_TIMEOUT_MS }, this.#diskSpace)
    const stores = new Map(eventStore.stores().map(store => [store.name, store]))
    return {
      node: administration.node,
      ...(diskSpace === TIMED_OUT
        ? { volumes: [], volumeError: 'A volume is not responding' }
        : volumesOf(diskSpace)),
      replicas: administration.replicas().map(({ context, state, term, applied, failure }) => {
        const store = stores.get(context)
        return {
          context,
          state,
          term,
          applied,
          failure,
          lastToken: store?.lastToken(),
          bytes: store?.state.segments.stats.bytes
        }
      }),
      scrub: cluster.repair.status,
      quarantine: cluster.quarantine.totals,
      certificates: (await this.#healthDetails('tls')) as NodeReport['certificates']
    }
  }

  async #healthDetails(component: string): Promise<Details> {
    const check = this.sources.checks().find(({ name }) => name === component)
    return (await check?.check())?.details ?? {}
  }
}

/** Groups the stores in the details of the `diskSpace` health component by file system. */
function volumesOf({ threshold, ...details }: Details): Pick<NodeReport, 'volumes' | 'volumeError'> {
  if (typeof details.error === 'string') return { volumes: [], volumeError: details.error }
  const stores = Object.entries(details as Record<string, Space>)
  const volumes = [...Map.groupBy(stores, ([, { path }]) => path).values()].map((same): Volume => {
    const [, { path, free, total }] = same[0]!
    const holds = CONTENTS.filter(([pattern]) => same.some(([name]) => pattern.test(name))).map(
      ([, text]) => text
    )
    return { path, holds, freeBytes: free, totalBytes: total, isLow: free < (threshold as number) }
  })
  return { volumes }
}
