import { defineRpc, type RpcClient, type RpcMethod, rpcHandler } from '../../peers/index.js'
import type { UnaryMethod } from '../../wire/grpc/index.js'
import type { ServedContexts } from '../peers/served-contexts.js'
import {
  ACTIVITY_READERS,
  type ActivityKind,
  type ActivityRows,
  type ActivitySources
} from './node-activity.js'

/** The rows from all nodes, sorted by node name, and the names of the nodes whose rows are missing. */
export interface ClusterWideRows<Row> {
  readonly rows: readonly (Row & { readonly node: string })[]
  /** Nodes that are disconnected or did not respond in time. */
  readonly silent: readonly string[]
}

export interface ClusterActivityDeps extends ActivitySources {
  readonly node: string
  readonly served: ServedContexts
  /** Access to the other nodes, or undefined if this node has no peer transport. */
  readonly peers: { readonly rpc: RpcClient } | undefined
}

/** How long to wait for other nodes. An unresponsive node delays a list by at most this time. */
const RESPONSE_TIMEOUT_MS = 1500

/** Lists the clients, handlers and message counts of the whole cluster. Other nodes are queried on demand. */
export class ClusterActivity {
  constructor(private readonly deps: ClusterActivityDeps) {}

  /** Collects one list from all nodes. If another node fails, the promise still resolves, and the result names that node as missing. */
  async list<List extends ActivityKind>(list: List): Promise<ClusterWideRows<ActivityRows[List]>> {
    const { deps } = this
    return this.gather({
      method: listRpc<ActivityRows[List]>(list),
      request: {},
      own: await deps.scheduler.call(() => ACTIVITY_READERS[list](deps))
    })
  }

  /** Calls `method` on every other node that serves clients, and merges the returned rows with this node's rows (`own`). */
  async gather<Request, Row>(options: {
    readonly method: RpcMethod<Request, readonly Row[]>
    readonly request: NoInfer<Request>
    readonly own: readonly Row[]
  }): Promise<ClusterWideRows<Row>> {
    const { method, request, own } = options
    const { node, served, peers } = this.deps
    const { otherNodes, disconnectedNodes } = served
    const { responses = [], failed = [] } =
      (await peers?.rpc.broadcast(otherNodes, method, request, RESPONSE_TIMEOUT_MS)) ?? {}
    const byNode = new Map<string, readonly Row[]>([[node, own], ...responses])
    const merge = () =>
      [...byNode.keys()].sort().flatMap(node => byNode.get(node)!.map(row => ({ ...row, node })))
    return {
      rows: await this.deps.scheduler.call(merge),
      silent: [...disconnectedNodes, ...failed].sort()
    }
  }
}

/** Returns the rpc methods through which other nodes request this node's lists; see `ClusterActivity`. */
export function activityMethods(sources: ActivitySources): UnaryMethod[] {
  return Object.entries(ACTIVITY_READERS).map(([list, read]) =>
    rpcHandler(listRpc(list), () => sources.scheduler.call(() => read(sources)))
  )
}

function listRpc<Row>(list: string): RpcMethod<object, readonly Row[]> {
  return defineRpc(`/myelin.Activity/${list}`)
}
