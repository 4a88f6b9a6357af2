import { defineRpc, type RpcClient, type RpcMethod, rpcHandler } from '../../peers/index.js'
import type { UnaryMethod } from '../../wire/grpc/index.js'
import type { ServedContexts } from '../peers/served-contexts.js'
import { type ActivityList, type ActivityRows, type ActivitySources, NODE_ACTIVITY } from './node-activity.js'
import { OLDER_ACTIVITY, type OlderSources } from './older-activity.js'

/** The nodes whose part of an answer is missing, by name. */
export interface MissingNodes {
  /** They are not connected, or did not answer in time. */
  readonly silent: readonly string[]
  /** They run a release that does not know the question. */
  readonly older: readonly string[]
}

/** The rows of all nodes, sorted by the name of the node. */
export interface ClusterRows<Row> extends MissingNodes {
  readonly rows: readonly (Row & { readonly node: string })[]
}

export interface ClusterActivityPorts extends ActivitySources {
  readonly node: string
  readonly served: ServedContexts
  /** Undefined on a node that cannot call others. */
  readonly peers:
    | { rpc: RpcClient; loads: OlderSources['loads']; clients: OlderSources['remoteClients'] }
    | undefined
}

/** A node that hangs delays a list by this time. */
const ANSWER_MS = 1500

/** The clients, handlers and counts of the whole cluster. The other nodes are asked only when somebody wants a list. */
export class ClusterActivity {
  constructor(private readonly ports: ClusterActivityPorts) {}

  /** Never rejects because of another node: the result names those that are missing. */
  list<List extends ActivityList>(list: List): Promise<ClusterRows<ActivityRows[List]>> {
    const { ports } = this
    const { peers } = ports
    return this.gather({
      method: listRpc<ActivityRows[List]>(list),
      request: {},
      own: NODE_ACTIVITY[list](ports),
      ofOlder: async node =>
        (peers &&
          OLDER_ACTIVITY[list]?.({ ...ports, loads: peers.loads, remoteClients: peers.clients }, node)) ??
        []
    })
  }

  /** Merges `own` with the rows that `method` returns on the other nodes that serve clients. */
  async gather<Request, Row>(options: {
    readonly method: RpcMethod<Request, readonly Row[]>
    readonly request: NoInfer<Request>
    readonly own: readonly Row[]
    readonly ofOlder?: (node: string) => Promise<readonly Row[]>
  }): Promise<ClusterRows<Row>> {
    const { method, request, own, ofOlder } = options
    const { node, served, peers } = this.ports
    const { otherNodes, disconnectedNodes } = served
    const {
      responses = [],
      failed = [],
      unsupported: older = []
    } = (await peers?.rpc.broadcast(otherNodes, method, request, ANSWER_MS)) ?? {}
    const byNode = new Map<string, readonly Row[]>([[node, own], ...responses])
    await Promise.all(older.map(async name => byNode.set(name, (await ofOlder?.(name)) ?? [])))
    return {
      rows: [...byNode.keys()].sort().flatMap(node => byNode.get(node)!.map(row => ({ ...row, node }))),
      silent: [...disconnectedNodes, ...failed.filter(name => !older.includes(name))].sort(),
      older: older.toSorted()
    }
  }
}

/** Answers the questions of `ClusterActivity` on other nodes. */
export function activityMethods(sources: ActivitySources): UnaryMethod[] {
  return Object.entries(NODE_ACTIVITY).map(([list, read]) => rpcHandler(listRpc(list), () => read(sources)))
}

function listRpc<Row>(list: string): RpcMethod<object, readonly Row[]> {
  return defineRpc(`/myelin.Activity/${list}`)
}
