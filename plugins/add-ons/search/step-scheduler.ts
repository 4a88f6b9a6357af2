import type { Clock } from '../../../src/kernel/index.js'

/** The context and caller that a step runs for. */
export interface StepOwner {
  readonly context: string
  readonly caller: string
}

/** How much CPU time a step may use. Every step starts as `short`, so a stream has no history that reopening it could erase. */
export type CostClass = 'short' | 'medium' | 'long'

/** The right to run one step in one process. */
export interface Slot {
  readonly costClass: CostClass
  /** Moves the running step to a costlier class. Returns false if that class is full; the step must then give up its slot. */
  promote(costClass: CostClass): boolean
  release(): void
}

interface RunningStep {
  readonly context: string
  costClass: CostClass
}

type Grant = () => void
/** Waiting steps by context and caller, in order of arrival. */
type Queue = Map<string, Map<string, Set<Grant>>>

const USAGE_HALF_LIFE_MS = 10_000

/**
 * Shares a fixed number of slots between contexts, and between the callers of a context, as a multilevel feedback queue. With four slots:
 *
 * * A context has at most two, and gets its second only if another stays free.
 * * At most two run medium or long steps, at most one runs a long step, and a context runs at most one such step. A step therefore waits
 *   only for steps of its own or a cheaper class, or for a costly step of its own context.
 * * The next slot goes to the context that has recently used the least time, and within it to such a caller.
 *
 * The queues are unbounded. Each stream has at most one step in them, and validations are charged to their caller's memory.
 */
export class StepScheduler {
  readonly #running = new Set<RunningStep>()
  readonly #queues: Record<CostClass, Queue> = { short: new Map(), medium: new Map(), long: new Map() }
  /** Costly steps are accounted separately, so that they do not lower the priority of their context's short steps. */
  readonly #usage: Record<'short' | 'costly', RecentUsage>
  #waiting = 0

  constructor(
    private readonly slots: number,
    private readonly clock: Clock
  ) {
    this.#usage = { short: new RecentUsage(clock), costly: new RecentUsage(clock) }
  }

  /** The number of steps that are waiting for a slot. */
  get waiting(): number {
    return this.#waiting
  }

  /** Resolves when the step may run. Rejects with the signal's reason if it is aborted first. */
  acquire(owner: StepOwner, costClass: CostClass, signal?: AbortSignal): Promise<Slot> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const queue = this.#queues[costClass]
      const callers = queue.get(owner.context) ?? new Map<string, Set<Grant>>()
      const grants = callers.get(owner.caller) ?? new Set()
      const dequeue = () => {
        this.#waiting--
        signal?.removeEventListener('abort', abort)
        grants.delete(grant)
        if (grants.size === 0) callers.delete(owner.caller)
        if (callers.size === 0) queue.delete(owner.context)
      }
      const grant = () => {
        dequeue()
        resolve(this.#start(owner, costClass))
      }
      const abort = () => {
        dequeue()
        reject(signal!.reason)
      }
      this.#waiting++
      signal?.addEventListener('abort', abort)
      queue.set(owner.context, callers.set(owner.caller, grants.add(grant)))
      this.#dispatch()
    })
  }

  #start(owner: StepOwner, costClass: CostClass): Slot {
    const step: RunningStep = { context: owner.context, costClass }
    const startMs = this.clock.monotonicMs()
    this.#running.add(step)
    return {
      get costClass() {
        return step.costClass
      },
      promote: next => {
        const others = [...this.#running].filter(other => other !== step)
        if (!this.#hasRoomInClass(others, step.context, next)) return false
        step.costClass = next
        return true
      },
      release: () => {
        this.#running.delete(step)
        const usage = this.#usage[step.costClass === 'short' ? 'short' : 'costly']
        usage.add(owner, this.clock.monotonicMs() - startMs)
        this.#dispatch()
      }
    }
  }

  /** Costly steps go first. They cannot starve short steps, because their share of the slots is capped. */
  #dispatch(): void {
    while (this.#running.size < this.slots) {
      const grant =
        this.#next(['long', 'medium'], this.#usage.costly) ?? this.#next(['short'], this.#usage.short)
      if (grant === undefined) return
      grant()
    }
  }

  #next(classes: readonly CostClass[], usage: RecentUsage): Grant | undefined {
    const running = [...this.#running]
    let best: { contextMs: number; callerMs: number; grants: Set<Grant> } | undefined
    for (const costClass of classes) {
      for (const [context, callers] of this.#queues[costClass]) {
        if (!this.#hasRoomForContext(running, context) || !this.#hasRoomInClass(running, context, costClass))
          continue
        const contextMs = usage.ofContext(context)
        for (const [caller, grants] of callers) {
          const callerMs = usage.ofCaller({ context, caller })
          if (best === undefined || (contextMs - best.contextMs || callerMs - best.callerMs) < 0)
            best = { contextMs, callerMs, grants }
        }
      }
    }
    return best?.grants.values().next().value
  }

  #hasRoomForContext(running: readonly RunningStep[], context: string): boolean {
    const own = running.filter(step => step.context === context).length
    return own === 0 || (own < this.slots / 2 && running.length + 1 < this.slots)
  }

  #hasRoomInClass(running: readonly RunningStep[], context: string, costClass: CostClass): boolean {
    if (costClass === 'short') return true
    const isBelow = (steps: readonly RunningStep[], share: number) =>
      steps.length < Math.max(1, Math.floor(share * this.slots))
    const costly = running.filter(step => step.costClass !== 'short')
    const own = costly.filter(step => step.context === context)
    const long = costly.filter(step => step.costClass === 'long')
    return isBelow(costly, 1 / 2) && isBelow(own, 1 / 4) && (costClass === 'medium' || isBelow(long, 1 / 4))
  }
}

/** The time for which contexts and callers have held slots. It decays, and an owner is forgotten once less than a millisecond is left. */
class RecentUsage {
  /** Keyed by context name, or by context name and caller on two lines. */
  readonly #usedMs = new Map<string, number>()
  #decayedAtMs: number

  constructor(private readonly clock: Clock) {
    this.#decayedAtMs = clock.monotonicMs()
  }

  ofContext(context: string): number {
    return this.#usedMs.get(context) ?? 0
  }

  ofCaller({ context, caller }: StepOwner): number {
    return this.#usedMs.get(`${context}\n${caller}`) ?? 0
  }

  add({ context, caller }: StepOwner, ms: number): void {
    this.#decay()
    for (const key of [context, `${context}\n${caller}`])
      this.#usedMs.set(key, (this.#usedMs.get(key) ?? 0) + ms)
  }

  #decay(): void {
    const halvings = Math.floor((this.clock.monotonicMs() - this.#decayedAtMs) / USAGE_HALF_LIFE_MS)
    if (halvings === 0) return
    this.#decayedAtMs += halvings * USAGE_HALF_LIFE_MS
    for (const [key, ms] of this.#usedMs) {
      const remainingMs = ms / 2 ** halvings
      if (remainingMs < 1) this.#usedMs.delete(key)
      else this.#usedMs.set(key, remainingMs)
    }
  }
}
