import { type Clock, DelayedTask, type Logger, reasonOf } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import { type EventProcessors, THREAD_NUMBER_STRATEGY } from './event-processors.js'
import { type ProcessorIdentity, processorKey } from './processor-identity.js'
import { processorWarnings } from './processor-overview.js'
import type { ProcessorStatus } from './processor-status.js'
import { planSegmentMoves } from './thread-number-balance.js'

/** The set of event processors that are balanced automatically. It is stored in the cluster metadata. */
export interface AutoBalancedProcessors {
  includes(processor: ProcessorIdentity): boolean
  /** Returns the event processors that this node must balance. Each event processor is assigned to exactly one node. */
  assignedToThisNode(): readonly ProcessorIdentity[]
  set(processor: ProcessorIdentity, isBalanced: boolean): Promise<void>
}

/** The strategy names that clients may send. All except the first disable automatic balancing. */
export const STRATEGY_NAMES: readonly string[] = [THREAD_NUMBER_STRATEGY, 'disabled', 'default', 'DEFAULT']

const ROUND_MS = 5000
const ROUNDS_BETWEEN_MAX = 128

interface ProcessorBalancerDeps {
  readonly clock: Clock
  readonly log: Logger
  /** Returns undefined without a cluster. */
  readonly getPlan: () => AutoBalancedProcessors | undefined
}

interface Imbalance {
  /** The segment count of each client, serialized for comparison. */
  readonly shares: string
  readonly rounds: number
}

/**
 * Keeps the segments of event processors evenly spread across their clients. Moving a segment interrupts its processing for several
 * seconds, so the balancer acts only on an imbalance that persists for two rounds. An attempt may leave the imbalance unchanged, for
 * example because a client cannot claim segments. The balancer then backs off exponentially.
 */
export class ProcessorBalancer {
  readonly stats = { attempts: 0, failures: 0 }
  readonly #nextRound: DelayedTask
  #imbalances = new Map<string, Imbalance>()

  constructor(
    private readonly processors: EventProcessors,
    private readonly deps: ProcessorBalancerDeps
  ) {
    this.#nextRound = new DelayedTask(deps.clock, async () => {
      await this.#round(deps.getPlan()!.assignedToThisNode())
      this.#nextRound.schedule(ROUND_MS)
    })
  }

  /** Starts balancing the event processors in the plan, which must exist. */
  start(): void {
    this.#nextRound.schedule(ROUND_MS)
  }

  strategyOf(processor: ProcessorIdentity): string {
    return this.deps.getPlan()?.includes(processor) ? THREAD_NUMBER_STRATEGY : 'disabled'
  }

  /**
   * Sets the automatic balancing strategy, and resolves once the cluster has stored it. The event processor does not have to be running.
   * Rejects with AXONIQ-2311 for an unknown strategy.
   */
  async setStrategy(processor: ProcessorIdentity, strategy: string): Promise<void> {
    const plan = this.deps.getPlan()
    if (plan === undefined)
      throw new ServerError(
        'AXONIQ-0001',
        'Cannot store the strategy, because the cluster plugin is not running.'
      )
    if (!STRATEGY_NAMES.includes(strategy))
      throw new ServerError(
        'AXONIQ-2311',
        `Unknown strategy "${strategy}". Use ${THREAD_NUMBER_STRATEGY} or disabled.`
      )
    await plan.set(processor, strategy === THREAD_NUMBER_STRATEGY)
  }

  stop(): void {
    this.#nextRound.stop()
  }

  async #round(assigned: readonly ProcessorIdentity[]): Promise<void> {
    const statuses = assigned.length === 0 ? [] : await this.processors.list()
    const before = this.#imbalances
    this.#imbalances = new Map()
    const keys = new Set(assigned.map(processorKey))
    const due = statuses.filter(status => keys.has(processorKey(status)) && this.#observe(status, before))
    await Promise.all(due.map(status => this.#balance(status)))
  }

  /** Records the current imbalance of an event processor. Returns true if it should be rebalanced in this round. */
  #observe(status: ProcessorStatus, before: ReadonlyMap<string, Imbalance>): boolean {
    const key = processorKey(status)
    const previous = before.get(key)
    // The reports are unreliable while segments are changing owners or a node is not responding.
    if (processorWarnings(status).length > 0) {
      if (previous !== undefined) this.#imbalances.set(key, previous)
      return false
    }
    if (planSegmentMoves(status, 1).length === 0) return false
    const shares = status.instances
      .map(({ client, segments }) => `${client.clientId} ${segments.length}`)
      .sort()
      .join()
    const rounds = previous?.shares === shares ? previous.rounds + 1 : 1
    this.#imbalances.set(key, { shares, rounds })
    return rounds > 1 && (Number.isInteger(Math.log2(rounds)) || rounds % ROUNDS_BETWEEN_MAX === 0)
  }

  async #balance(status: ProcessorStatus): Promise<void> {
    const fields = { context: status.context, processor: status.name }
    this.stats.attempts++
    try {
      await this.processors.rebalance(status)
      this.deps.log.info(fields, 'asked clients to release segments to balance an event processor')
    } catch (error) {
      this.stats.failures++
      this.deps.log.warn(
        { ...fields, reason: reasonOf(error) },
        'failed to balance an event processor; will retry'
      )
    }
  }
}
