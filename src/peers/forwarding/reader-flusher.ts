import { type Clock, FLUSH_MS_MAX, flushContent, type SharedResource, sleep } from '../../kernel/index.js'
import type { NodeCalls } from '../node-calls.js'
import type { PeerConnectivity } from '../peer-connectivity.js'
import { defineRpc, RpcClient, rpcHandler } from '../rpc.js'
import type { NodeService } from '../served-methods.js'

export interface ReaderFlusherDeps {
  readonly memory: SharedResource
  readonly calls: NodeCalls
  readonly link: Pick<PeerConnectivity, 'peers'>
  readonly clock: Clock
}

/** Its response travels on the connection of the proxied streams, behind the events that are under way. */
const PING = defineRpc<undefined, void>('/myelin.Readers/Ping', { lane: 'data' })
const FLUSH = defineRpc<{ readonly context: string }, void>('/myelin.Readers/Flush', {
  timeoutMs: 2 * PING.timeoutMs + FLUSH_MS_MAX
})
/** Requests within this time share one flush. A replica that catches up may apply thousands of erasures. */
const BATCH_MS = 20

/** Removes what a replica has served before an erasure from the queues of this node, and of the nodes that forward reads to it. */
export class ReaderFlusher implements NodeService {
  readonly methods = [
    rpcHandler(PING, () => {}),
    rpcHandler(FLUSH, async ({ context }, node) => {
      await this.#rpc.broadcast([node], PING, undefined)
      await flushContent(this.deps.memory, context, this.deps.clock)
    })
  ]
  readonly #rpc: RpcClient
  /** The flushes that have not begun yet, by context. */
  readonly #pending = new Map<string, Promise<void>>()

  constructor(private readonly deps: ReaderFlusherDeps) {
    this.#rpc = new RpcClient(deps.calls, deps.clock)
  }

  /** Never rejects. A node that does not respond is left out. */
  flush(context: string): Promise<void> {
    return this.#pending.getOrInsertComputed(context, async () => {
      const { memory, link, clock } = this.deps
      await sleep(clock, BATCH_MS)
      this.#pending.delete(context)
      await flushContent(memory, context, clock)
      // Any node may have forwarded a read that has already ended here, so all are asked.
      const connected = link.peers().flatMap(({ node, isConnected }) => (isConnected ? node : []))
      await this.#rpc.broadcast(connected, FLUSH, { context })
    })
  }
}
