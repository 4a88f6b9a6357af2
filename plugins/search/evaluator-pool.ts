import type { Clock, Timer } from '../../src/kernel/index.js'
import { ServerError } from '../../src/wire/index.js'
import { Evaluator, type EvaluatorLimits } from './evaluator.js'
import type { StepOwner } from './step-scheduler.js'

const IDLE_MS = 60_000

/**
 * The processes that evaluate persistent streams. They start on demand, and stop when idle. A caller gets the process that it used last, or
 * else a new one while the pool has room. A caller whose processes keep being killed thus does not use up those of other callers.
 */
export class EvaluatorPool {
  readonly #all = new Set<Evaluator>()
  /** The least recently used process comes first. */
  readonly #idle = new Map<Evaluator, { readonly owner: StepOwner; readonly timer: Timer }>()
  #isStopped = false

  constructor(
    private readonly sizeMax: number,
    private readonly limits: EvaluatorLimits,
    private readonly clock: Clock
  ) {}

  get size(): number {
    return this.#all.size
  }

  /** Returns a process for one step. The caller must not take more than `sizeMax` at a time. Throws AXONIQ-1500 after `stop`. */
  take(owner: StepOwner, { mustBeNew }: { mustBeNew: boolean }): Evaluator {
    if (this.#isStopped)
      throw new ServerError('AXONIQ-1500', 'This node is shutting down. Connect to another node')
    for (const evaluator of this.#idle.keys()) if (!evaluator.isReusable) this.#discard(evaluator)
    const idle = this.#chooseIdle(owner)
    if (idle !== undefined && !mustBeNew) {
      this.#removeIdle(idle)
      return idle
    }
    if (idle !== undefined) this.#discard(idle)
    const evaluator = new Evaluator(this.limits, this.clock)
    this.#all.add(evaluator)
    return evaluator
  }

  put(evaluator: Evaluator, owner: StepOwner): void {
    if (!evaluator.isReusable) this.#discard(evaluator)
    else
      this.#idle.set(evaluator, { owner, timer: this.clock.after(IDLE_MS, () => this.#discard(evaluator)) })
  }

  stop(): void {
    this.#isStopped = true
    for (const evaluator of this.#all) this.#discard(evaluator)
  }

  #chooseIdle({ context, caller }: StepOwner): Evaluator | undefined {
    const idle = [...this.#idle]
    const ofContext = idle.filter(([, { owner }]) => owner.context === context)
    const own = ofContext.findLast(([, { owner }]) => owner.caller === caller)
    if (own !== undefined || this.size < this.sizeMax) return own?.[0]
    return (ofContext[0] ?? idle[0])?.[0]
  }

  #removeIdle(evaluator: Evaluator): void {
    this.#idle.get(evaluator)?.timer.cancel()
    this.#idle.delete(evaluator)
  }

  #discard(evaluator: Evaluator): void {
    this.#removeIdle(evaluator)
    this.#all.delete(evaluator)
    evaluator.kill()
  }
}
