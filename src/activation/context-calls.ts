import type { Cluster, ContextRecord } from '../cluster/index.js'
import type { Clock } from '../kernel/index.js'
import {
  isLeadershipError,
  NodeCallError,
  noRouteError,
  RpcClient,
  type RpcMethod,
  rpcHandler,
  toWriteError
} from '../peers/index.js'
import { unknownContextError } from '../wire/grpc/index.js'

const POLL_MS = 100

/** Serves and calls rpcs that concern one context. A call to this node runs the handler directly. */
export class ContextCalls {
  readonly #handlers = new Map<RpcMethod<never, unknown>, (request: never) => unknown>()
  readonly #rpc: RpcClient

  constructor(
    private readonly cluster: Cluster,
    private readonly clock: Clock
  ) {
    this.#rpc = new RpcClient(cluster.options.calls, clock)
  }

  serve<In, Out>(method: RpcMethod<In, Out>, handle: (request: In) => NoInfer<Out> | Promise<NoInfer<Out>>) {
    this.#handlers.set(method as never, handle)
    return rpcHandler(method, handle)
  }

  async call<In, Out>(
    node: string,
    method: RpcMethod<In, Out>,
    request: NoInfer<In>,
    timeoutMs?: number
  ): Promise<Out> {
    if (node !== this.cluster.view.node) return this.#rpc.call(node, method, request, timeoutMs)
    return this.#handlers.get(method as never)!(request as never) as Out
  }

  /** Calls the context's leader, and waits for one if necessary. Retries only while it is certain that nothing was stored. */
  async callLeader<In extends { readonly context: string }, Out>(
    method: RpcMethod<In, Out>,
    request: NoInfer<In>
  ): Promise<Out> {
    const { reports } = this.cluster.view
    const deadlineMs = this.clock.monotonicMs() + this.cluster.options.waitForLeaderMs
    do {
      const leader = reports.leaderOf(this.find(request.context).group)
      try {
        if (leader !== undefined) return await this.call(leader, method, request)
      } catch (error) {
        if (!isLeadershipError(error)) throw error
      }
      await reports.waitForChange(POLL_MS)
    } while (this.clock.monotonicMs() < deadlineMs)
    throw noRouteError(request.context, 'leader')
  }

  /** Like `callLeader`, for a call that changes something. Rejects with AXONIQ-10003 if the leader is lost before it responds. */
  writeOnLeader<In extends { readonly context: string }, Out>(
    method: RpcMethod<In, Out>,
    request: NoInfer<In>
  ): Promise<Out> {
    return this.callLeader(method, request).catch((error: unknown) => {
      throw error instanceof NodeCallError ? toWriteError('the leader', error, error.isUnprocessed) : error
    })
  }

  /** Throws AXONIQ-1302 if the context does not exist. */
  find(context: string): ContextRecord {
    const record = this.cluster.admin.metadata.find(context)
    if (record === undefined) throw unknownContextError(context)
    return record
  }
}
