import { defineRpc, type RpcClient, type RpcMethod, rpcHandler } from '../../peers/index.js'
import type { UnaryMethod } from '../../wire/grpc/index.js'
import type { MessagingComponents } from '../components.js'
import type { MessageTimers } from '../flow/message-timers.js'
import type { ServedContexts } from '../peers/served-contexts.js'
import type { QueryHandler } from '../query/query-handler.js'
import type { QueryRouter } from '../query/query-router.js'
import type { SubscriptionCounts } from '../subscription/subscription-stats.js'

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

/** An open client stream, as it appears in a list. */
interface StreamListEntry {
  readonly context: string
  readonly clientId: string
  readonly streamId: string
  readonly componentName: string
}

/** A connected client, as it appears in a list. */
export interface ClientListEntry extends StreamListEntry {
  readonly tags: Readonly<Record<string, string>>
  /** The version of the client library; may be empty. */
  readonly version: string
}

interface ListedHandler extends StreamListEntry {
  /** Number of messages waiting for the handler's permits. */
  readonly waiting: number
}

/** The number of messages with one name that a handler has processed, and their total latency. */
interface HandlerStats {
  readonly context: string
  readonly name: string
  readonly clientId: string
  count: number
  totalMs: number
}

/**
 * The row type of each list that a node reports. Nodes exchange rows as JSON, so members may be added but never renamed. Rows from
 * different nodes never overlap: a stream is listed only by its client's node, and a message is counted only by its caller's node.
 */
export interface ActivityRows {
  clients: ClientListEntry
  commandHandlers: ListedHandler & { readonly commands: readonly string[] }
  queryHandlers: ListedHandler & { readonly queries: { name: string; resultNames: string[] }[] }
  handledCommands: HandlerStats
  handledQueries: HandlerStats
  pendingCommands: { readonly context: string; readonly count: number }
  subscriptionsByQuery: SubscriptionCounts & { readonly context: string; readonly name: string }
  subscriptionsByComponent: ActivityRows['subscriptionsByQuery']
}

export type ActivityKind = keyof ActivityRows

export type ActivitySources = Pick<MessagingComponents, 'clients' | 'commands' | 'queries' | 'scheduler'>

/** The functions that produce this node's rows for each list. */
const ACTIVITY_READERS: {
  [List in ActivityKind]: (sources: ActivitySources) => ActivityRows[List][]
} = {
  clients: ({ clients }) => [...clients.all()].map(toClientListEntry),
  commandHandlers: listCommandHandlers,
  queryHandlers: listQueryHandlers,
  handledCommands: ({ commands }) => handledCounts(commands.stats.timers),
  handledQueries: ({ queries }) => handledCounts(queries.stats.timers),
  pendingCommands: ({ commands }) =>
    [...commands.contexts()].map(({ name, pending }) => ({
      context: name,
      count: [...pending.values()].filter(({ caller }) => typeof caller === 'function').length
    })),
  subscriptionsByQuery: ({ queries }) => subscriptionCounts(queries, 'byQuery'),
  subscriptionsByComponent: ({ queries }) => subscriptionCounts(queries, 'byComponent')
}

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

/** Lists the command handlers that are connected to this node. */
function listCommandHandlers({ commands }: ActivitySources): ActivityRows['commandHandlers'][] {
  return [...commands.allHandlers()]
    .filter(handler => handler.node === undefined)
    .map(handler => ({
      ...toListedHandler(handler),
      commands: [...handler.registrations].map(({ name }) => name)
    }))
}

/** Lists the query handlers that are connected to this node. */
function listQueryHandlers({ queries }: ActivitySources): ActivityRows['queryHandlers'][] {
  const handled = new Map<QueryHandler, ActivityRows['queryHandlers']['queries']>()
  for (const stream of queries.handlers()) handled.set(stream, [])
  for (const { query, resultNames, stream } of queries.handledQueries()) {
    if (!handled.has(stream)) handled.set(stream, [])
    handled.get(stream)!.push({ name: query, resultNames: [...resultNames] })
  }
  return [...handled]
    .filter(([stream]) => stream.node === undefined)
    .map(([stream, queries]) => ({ ...toListedHandler(stream), queries }))
}

/** Converts a client to its JSON-serializable row. */
function toClientListEntry(
  client: StreamListEntry & { tags: ReadonlyMap<string, string>; version?: string }
): ClientListEntry {
  return { ...toListedStream(client), tags: Object.fromEntries(client.tags), version: client.version ?? '' }
}

function toListedHandler(handler: StreamListEntry & { queue: { waiting: number } }): ListedHandler {
  return { ...toListedStream(handler), waiting: handler.queue.waiting }
}

function toListedStream({ context, clientId, streamId, componentName }: StreamListEntry): StreamListEntry {
  return { context, clientId, streamId, componentName }
}

/** Sums the timers over all callers. */
function handledCounts(timers: MessageTimers): HandlerStats[] {
  const counts = new Map<string, HandlerStats>()
  for (const { context, request: name, target: clientId, count, totalMs } of timers.values()) {
    const key = `${context}\n${name}\n${clientId}`
    const sum = counts.get(key) ?? { context, name, clientId, count: 0, totalMs: 0 }
    counts.set(key, sum)
    sum.count += count
    sum.totalMs += totalMs
  }
  return [...counts.values()]
}

function subscriptionCounts(queries: QueryRouter, table: 'byQuery' | 'byComponent') {
  return [...queries.contexts()].flatMap(({ name: context, subscriptions }) =>
    [...subscriptions[table].entries()].map(([name, counts]) => ({ context, name, ...counts }))
  )
}
