import { type Clock, DelayedTask, type Logger, reasonOf } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import { type EventProcessors, THREAD_NUMBER } from './event-processors.js'
import { processorOverview } from './processor-overview.js'
import { isSameProcessor, type ProcessorIdentity, type ProcessorStatus } from './processor-status.js'
import { movesOf } from './thread-number-balance.js'

/** Which processors are kept balanced. The cluster stores it. */
export interface BalancingPlan {
  includes(processor: ProcessorIdentity): boolean
  /** The processors that this node has to balance. No other node has them. */
  ofThisNode(): readonly ProcessorIdentity[]
  set(processor: ProcessorIdentity, isBalanced: boolean): Promise<void>
}

/** What clients send as a strategy. All but the first switch balancing off. */
export const STRATEGY_NAMES: readonly string[] = [THREAD_NUMBER, 'disabled', 'default', 'DEFAULT']

const ROUND_MS = 5000
const ROUNDS_BETWEEN_MAX = 128

interface Imbalance {
  /** The number of segments of each client, as a text. */
  readonly shares: string
  readonly rounds: number
}

/**
 * Keeps the segments of processors spread over their clients. A move stops a segment for seconds, so an imbalance must last for two
 * rounds. If the same one returns, as when a client cannot claim segments, the pauses between attempts double.
 */
export class ProcessorBalancer {
  readonly stats = { attempts: 0, failures: 0 }
  #plan: BalancingPlan | undefined
  readonly #nextRound: DelayedTask
  #imbalances = new Map<string, Imbalance>()

  constructor(
    private readonly processors: EventProcessors,
    private readonly ports: { readonly clock: Clock; readonly log: Logger }
  ) {
    this.#nextRound = new DelayedTask(ports.clock, async () => {
      await this.#round(this.#plan!.ofThisNode())
      this.#nextRound.schedule(ROUND_MS)
    })
  }

  follow(plan: BalancingPlan): void {
    this.#plan = plan
    this.#nextRound.schedule(ROUND_MS)
  }

  strategyOf(processor: ProcessorIdentity): string {
    return this.#plan?.includes(processor) ? THREAD_NUMBER : 'disabled'
  }

  /** Resolves when the cluster has stored it. The processor need not run yet. */
  async setStrategy(processor: ProcessorIdentity, strategy: string): Promise<void> {
    if (this.#plan === undefined)
      throw new ServerError(
        'AXONIQ-0001',
        'The strategy cannot be stored, because the plugin cluster does not run.'
      )
    if (!STRATEGY_NAMES.includes(strategy))
      throw new ServerError(
        'AXONIQ-2311',
        `There is no strategy "${strategy}": choose ${THREAD_NUMBER} or disabled.`
      )
    await this.#plan.set(processor, strategy === THREAD_NUMBER)
  }

  stop(): void {
    this.#nextRound.stop()
  }

  async #round(wanted: readonly ProcessorIdentity[]): Promise<void> {
    const statuses = wanted.length === 0 ? [] : await this.processors.list()
    const before = this.#imbalances
    this.#imbalances = new Map()
    const due = statuses.filter(
      status => wanted.some(one => isSameProcessor(one, status)) && this.#observe(status, before)
    )
    await Promise.all(due.map(status => this.#balance(status)))
  }

  /** True: the processor is to be balanced now. */
  #observe(status: ProcessorStatus, before: ReadonlyMap<string, Imbalance>): boolean {
    const key = JSON.stringify([status.context, status.name, status.tokenStoreIdentifier])
    const known = before.get(key)
    // While segments change hands or a node is silent, the reports do not show the true shares.
    if (processorOverview(status).warnings.length > 0) {
      if (known !== undefined) this.#imbalances.set(key, known)
      return false
    }
    if (movesOf(status).length === 0) return false
    const shares = status.instances
      .map(({ client, segments }) => `${client.clientId} ${segments.length}`)
      .sort()
      .join()
    const rounds = known?.shares === shares ? known.rounds + 1 : 1
    this.#imbalances.set(key, { shares, rounds })
    return rounds > 1 && (Number.isInteger(Math.log2(rounds)) || rounds % ROUNDS_BETWEEN_MAX === 0)
  }

  async #balance(status: ProcessorStatus): Promise<void> {
    const fields = { context: status.context, processor: status.name }
    this.stats.attempts++
    try {
      await this.processors.balance(status, THREAD_NUMBER)
      this.ports.log.info(fields, 'clients were asked to release segments, to balance an event processor')
    } catch (error) {
      this.stats.failures++
      this.ports.log.warn(
        { ...fields, reason: reasonOf(error) },
        'an event processor was not balanced, and is tried again later'
      )
    }
  }
}
