import { type Clock, Semaphore, TickBudget } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { InterceptorStats } from './interceptor-stats.js'

/** Keeps one call of a hook short. */
const BATCH_EVENTS_MAX = 128
/** Per context. With more, the batches of a CPU-bound hook would all be in progress for so long that they miss their deadline together. */
const RUNNING_BATCHES_MAX = 32
/** How long the synchronous parts of read hooks may run in one iteration of the event loop. */
const ITERATION_MS_MAX = 10

/**
 * Limits how much of the node the read hooks take, because a few readers can ask for far more events than hooks can process. Each reader has
 * at most one batch waiting, which is charged to its memory.
 */
export class ReadThrottle {
  readonly #budget: TickBudget
  /** Only those that are in use. */
  readonly #semaphores = new Map<string, Semaphore>()

  constructor(
    private readonly clock: Pick<Clock, 'defer' | 'monotonicMs'>,
    private readonly stats: Pick<InterceptorStats, 'waitingReads'>
  ) {
    this.#budget = new TickBudget(ITERATION_MS_MAX, clock)
  }

  /** Passes the messages to `edit` in small batches, one at a time, and returns the results. */
  async run(
    { context, rights }: { readonly context: string; readonly rights: CallRights },
    messages: readonly Buffer[],
    edit: (batch: readonly Buffer[]) => readonly Buffer[] | Promise<readonly Buffer[]>
  ): Promise<Buffer[]> {
    // Plugins have permits of their own, because the hooks that hold the others may be waiting for their reads.
    const key = `${context} ${rights.identity.id.startsWith('plugin/')}`
    const edited: Buffer[] = []
    for (let at = 0; at < messages.length; at += BATCH_EVENTS_MAX) {
      const batch = messages.slice(at, at + BATCH_EVENTS_MAX)
      const semaphore = this.#semaphores.get(key) ?? new Semaphore(RUNNING_BATCHES_MAX)
      this.#semaphores.set(key, semaphore)
      this.stats.waitingReads++
      try {
        edited.push(...(await semaphore.run(() => this.#withinBudget(context, async () => edit(batch)))))
      } finally {
        if (semaphore.available === semaphore.permits && this.#semaphores.get(key) === semaphore)
          this.#semaphores.delete(key)
      }
    }
    return edited
  }

  #withinBudget<T>(context: string, task: () => Promise<T>): Promise<T> {
    return new Promise(resolve =>
      this.#budget.run(() => {
        const startMs = this.clock.monotonicMs()
        this.stats.waitingReads--
        resolve(task())
        this.#budget.spend(Math.max(Number.EPSILON, this.clock.monotonicMs() - startMs))
      }, context)
    )
  }
}
