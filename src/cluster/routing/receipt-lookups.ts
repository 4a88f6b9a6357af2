import { type EventStore, receiptFeature } from '../../eventstore/index.js'
import { type Clock, yieldToEventLoop } from '../../kernel/index.js'
import { defineRpc, type NodeService, type RpcClient, rpcHandler } from '../../peers/index.js'
import type { RouteResolver } from '../../wire/grpc/index.js'
import type { CommandLookup, CommandReceipts, CommandStatus } from '../../wire/index.js'

interface Batch {
  readonly context: string
  readonly commands: readonly CommandLookup[]
}

interface Waiter {
  readonly command: CommandLookup
  resolve(status: CommandStatus): void
  reject(error: unknown): void
}

export interface ReceiptLookupDeps {
  readonly eventStore: EventStore
  readonly routes: RouteResolver
  readonly rpc: RpcClient
  readonly clock: Clock
  readonly waitForLeaderMs: number
}

/** Only nodes may call it, because the response has signed marks. */
const LOOK_UP = defineRpc<Batch, CommandStatus[]>('/myelin.CommandReceipts/LookUp')
/** The leader needs a few milliseconds for this many commands. */
const BATCH_COMMANDS_MAX = 128
const RETRY_MS = 100

/** Asks each context's leader about idempotent commands. A context has one batch under way at a time, which shares one read barrier. */
export class ReceiptLookups implements CommandReceipts, NodeService {
  readonly methods = [rpcHandler(LOOK_UP, batch => this.#serve(batch))]
  /** By context. Each waiter is charged to the caller of its command. */
  readonly #queues = new Map<string, Waiter[]>()

  constructor(private readonly deps: ReceiptLookupDeps) {}

  lookUp(context: string, command: CommandLookup): Promise<CommandStatus> {
    return new Promise((resolve, reject) => {
      const queue = this.#queues.get(context) ?? []
      queue.push({ command, resolve, reject })
      if (!this.#queues.has(context)) void this.#drain(context, queue)
    })
  }

  async #drain(context: string, queue: Waiter[]): Promise<void> {
    this.#queues.set(context, queue)
    while (queue.length > 0) {
      await yieldToEventLoop(this.deps.clock)
      const waiters = queue.splice(0, BATCH_COMMANDS_MAX)
      try {
        const statuses = await this.#askLeader({ context, commands: waiters.map(({ command }) => command) })
        for (const [i, { resolve }] of waiters.entries()) resolve(statuses[i]!)
      } catch (error) {
        // Otherwise each batch would wait for a leader in turn.
        for (const { reject } of [...waiters, ...queue.splice(0)]) reject(error)
      }
    }
    this.#queues.delete(context)
  }

  async #askLeader(batch: Batch): Promise<CommandStatus[]> {
    const { routes, rpc, clock, waitForLeaderMs } = this.deps
    for (
      const deadlineMs = clock.monotonicMs() + waitForLeaderMs;
      ;
      await routes.changed(batch.context, RETRY_MS)
    ) {
      try {
        const leader = routes.nodeFor(batch.context, 'leader')
        if (leader === undefined) throw new Error(`Context ${batch.context} currently has no leader`)
        return await (leader === routes.node ? this.#serve(batch) : rpc.call(leader, LOOK_UP, batch))
      } catch (error) {
        if (clock.monotonicMs() >= deadlineMs) throw error
      }
    }
  }

  #serve({ context, commands }: Batch): Promise<CommandStatus[]> {
    return this.deps.eventStore.get(context).feature(receiptFeature).lookUp(commands)
  }
}
