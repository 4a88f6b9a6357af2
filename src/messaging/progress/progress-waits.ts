import {
  batched,
  type Clock,
  formatList,
  Mutex,
  type Reservation,
  type Scheduler,
  sleep
} from '../../kernel/index.js'
import { unknownContextError } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import { limitExceededFailure, type MessageFailure } from '../handlers/error-response.js'
import type { ServedContexts } from '../peers/served-contexts.js'
import { type ConsumerView, viewConsumers } from './consumer-view.js'
import { type ConsumerSelector, describeConsumer } from './copies.js'
import type { ProgressSources } from './progress-sources.js'

export interface Wait {
  readonly context: string
  readonly selectors: readonly ConsumerSelector[]
  readonly timeoutMs: number
  /** The caller's memory, which is charged for the wait and for the `heldBytes` that the callbacks retain. */
  readonly memory: Reservation
  readonly heldBytes: number
  /** Ends the wait, but only between two polls, so that abandoned polls count towards the limit of `until`. */
  readonly signal?: AbortSignal
  /** Given a view for each selector and the head when the wait began, returns why it must go on, or undefined if it is over. */
  reasonToWait(views: readonly ConsumerView[], head: number): string | undefined
  /** Called once, unless the wait is cancelled. Without a failure, it directly follows the last call of `reasonToWait`. */
  done(failure?: MessageFailure): void
  /** If present, it is called at the timeout instead of `done`, with the last reason to wait. */
  readonly giveUp?: ((reason: string) => void) | undefined
}

/** Estimated memory of a wait: its closures, promises and timers. */
const WAIT_BYTES = 4096
/** The maximum number of `until` calls in progress in one context. Unlike queries, each has polls of its own. */
const EXPLICIT_WAITS_MAX = 32

/** Waits for consumers by polling them. The waits of one rule share its polls. Nothing is replicated, and an idle node does no work. */
export class ProgressWaits {
  /** By selector and context. A rule remains the same object until the context's properties change. */
  readonly #polls = new WeakMap<ConsumerSelector, Map<string, (item: undefined) => Promise<ConsumerView>>>()
  readonly #waits = new Map<string, number>()
  readonly #explicitWaits = new Map<string, number>()

  constructor(
    private readonly sources: ProgressSources,
    private readonly deps: {
      readonly clock: Clock
      readonly scheduler: Scheduler
      readonly served: ServedContexts
    }
  ) {}

  /** The number of waits in progress, by context. */
  get counts(): ReadonlyMap<string, number> {
    return this.#waits
  }

  /** Starts a wait, and returns a function that cancels it. It fails with AXONIQ-5006 at its timeout, and with AXONIQ-1900 for lack of memory. */
  start(wait: Wait): () => void {
    const { clock, scheduler, served } = this.deps
    const { context, selectors, timeoutMs } = wait
    const startMs = clock.monotonicMs()
    const unknown = () =>
      `the progress of ${formatList(selectors.map(({ consumer }) => describeConsumer(consumer)))} is unknown`
    let lastReason: string | undefined
    let head: number | undefined
    let isOver = false
    const cancel = () => {
      isOver = true
      timer.cancel()
    }
    const finish = (failure?: MessageFailure) => {
      if (isOver) return
      cancel()
      wait.done(failure)
    }
    const timeOut = () => {
      const reason = lastReason ?? unknown()
      const message = `The projection did not catch up within ${timeoutMs} ms: ${reason}. Retry later, or run "myelin status".`
      if (wait.giveUp === undefined || isOver) return finish({ code: 'AXONIQ-5006', message })
      cancel()
      wait.giveUp(reason)
    }
    const timer = clock.after(timeoutMs, () => scheduler.run(memory.owner, timeOut))
    const check = (views: readonly ConsumerView[]) => {
      if (isOver) return
      head ??= views[0]!.head
      lastReason = wait.reasonToWait(views, head)
      if (lastReason === undefined) finish()
    }
    const poll = async () => {
      while (!isOver) {
        if (served.nodesOf(context) === undefined) return finish(unknownContextError(context))
        if (wait.signal?.aborted)
          return finish({ code: 'AXONIQ-1400', message: 'The wait was interrupted. Retry it.' })
        try {
          const views = await Promise.all(selectors.map(selector => this.view(context, selector)))
          await scheduler.call(() => check(views), memory.owner)
        } catch (error) {
          // The next leader may respond in time.
          lastReason = `${unknown()} (${(error as Error).message})`
        }
        if (!isOver) await sleep(clock, pauseMs(clock.monotonicMs() - startMs, this.#waits.get(context)!))
      }
    }
    // A poll retains its waits even if they are cancelled, so the charge must outlive the call.
    const memory = wait.memory.fork()
    const bytes = WAIT_BYTES * selectors.length + wait.heldBytes
    memory.onEvict(reason => finish(limitExceededFailure(reason)))
    if (!memory.tryCharge(bytes)) finish(limitExceededFailure(memory.refuse(bytes)))
    void counted(this.#waits, context, poll).finally(() => memory.close())
    return cancel
  }

  /** Resolves with `position`, which defaults to the current head, once all selected consumers have reached it. Fails like `start`. */
  async until(
    selector: ConsumerSelector,
    {
      position,
      ...wait
    }: Pick<Wait, 'context' | 'timeoutMs' | 'memory' | 'signal'> & { position?: number | undefined }
  ): Promise<number> {
    if (this.#explicitWaits.get(wait.context) === EXPLICIT_WAITS_MAX)
      throw new ServerError(
        'AXONIQ-1900',
        `${EXPLICIT_WAITS_MAX} requests are already waiting in context ${wait.context} on this node. Retry later.`
      )
    return counted(
      this.#explicitWaits,
      wait.context,
      () =>
        new Promise((resolve, reject) => {
          this.start({
            ...wait,
            selectors: [selector],
            heldBytes: 0,
            reasonToWait([view], head) {
              position ??= head
              return view!.slowest.position >= position ? undefined : view!.slowest.reason
            },
            done(failure) {
              if (failure !== undefined) reject(new ServerError(failure.code, failure.message))
              else resolve(position!)
            }
          })
        })
    )
  }

  /** Joins the next poll, and never one that has begun: its head could miss an event that was acknowledged since. */
  view(context: string, selector: ConsumerSelector): Promise<ConsumerView> {
    const create = () => batched(new Mutex(), () => viewConsumers(this.sources, context, selector))
    const polls = this.#polls.getOrInsertComputed(selector, () => new Map())
    return polls.getOrInsertComputed(context, create)(undefined)
  }
}

/**
 * Returns the pause between two polls: a tenth of the wait's age, up to a limit of about 10 ms. The limit grows with the number of waits in
 * the context and with the age, so that neither thousands of waits for a stuck consumer nor an hour's wait for a rebuild cost much.
 */
function pauseMs(ageMs: number, waits: number): number {
  return 1 + Math.floor(Math.min(ageMs / 10, 10 + waits / 10 + ageMs / 1000))
}

/** Counts `work` for as long as it runs. */
async function counted<T>(counts: Map<string, number>, key: string, work: () => Promise<T>): Promise<T> {
  counts.set(key, (counts.get(key) ?? 0) + 1)
  try {
    return await work()
  } finally {
    counts.set(key, counts.get(key)! - 1)
    if (counts.get(key) === 0) counts.delete(key)
  }
}
