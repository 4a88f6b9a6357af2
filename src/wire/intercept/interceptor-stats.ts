import {
  type Clock,
  counter,
  DurationHistogram,
  type Health,
  type HealthCheck,
  healthOf,
  histogram,
  type Logger,
  type Measurement,
  type MetricsSource,
  type Problem,
  type QuoteSource,
  reasonOf,
  withoutMessage
} from '../../kernel/index.js'
import type { HookName } from './interceptor.js'

/** The counters of one hook of one interceptor, over all contexts. No label comes from a client, so the number of series is bounded. */
export class HookStats {
  readonly durations = new DurationHistogram()
  /** Calls whose promise has not settled yet. */
  pending = 0
  /** Calls that rejected a message on purpose. */
  refused = 0
  failed = 0

  constructor(
    readonly interceptor: string,
    readonly hook: HookName
  ) {}
}

interface RecentFailure {
  readonly context: string
  readonly interceptor: string
  readonly loggedMs: number
  lastMs: number
  description: string
  quote: string | undefined
  quoteSource: QuoteSource
}

/** Rate-limits the error log, because a buggy interceptor may fail on every message. */
const LOG_INTERVAL_MS = 10_000
/** How long after its last failure an interceptor is named in the status. */
const FINDING_MS = 60_000

/** Counts, logs and reports what interceptors do. */
export class InterceptorStats implements MetricsSource, HealthCheck {
  readonly name = 'interceptors'
  waitingReads = 0
  readonly #hooks = new Map<string, HookStats>()
  /** One entry for each context and interceptor. `check` removes the old ones. */
  readonly #failures = new Map<string, RecentFailure>()

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly log: Logger
  ) {}

  of(interceptor: string, hook: HookName): HookStats {
    const key = `${hook} ${interceptor}`
    const stats = this.#hooks.get(key) ?? new HookStats(interceptor, hook)
    this.#hooks.set(key, stats)
    return stats
  }

  recordFailure(stats: HookStats, context: string, error: unknown): void {
    const { interceptor, hook } = stats
    stats.failed++
    const key = `${context} ${interceptor}`
    const nowMs = this.clock.monotonicMs()
    const latest = {
      lastMs: nowMs,
      description: `Its ${hook} hook ${error instanceof HookTimeoutError ? 'timed out' : 'threw an error'}`,
      quote: error instanceof HookTimeoutError ? undefined : reasonOf(error),
      quoteSource: sourceOf(hook)
    }
    const earlier = this.#failures.get(key)
    if (earlier !== undefined && nowMs - earlier.loggedMs < LOG_INTERVAL_MS) Object.assign(earlier, latest)
    else {
      this.#failures.set(key, { context, interceptor, loggedMs: nowMs, ...latest })
      this.log.error({ interceptor, hook, context, error: loggable(error) }, 'interceptor failed')
    }
  }

  recordFailedCompensation(context: string, error: unknown): void {
    this.log.error({ context, error: loggable(error) }, "an interceptor's compensation failed")
  }

  check(): Health {
    const oldestMs = this.clock.monotonicMs() - FINDING_MS
    for (const [key, { lastMs }] of this.#failures) if (lastMs < oldestMs) this.#failures.delete(key)
    return healthOf([...this.#failures.values()].map(toProblem))
  }

  *measurements(): Iterable<Measurement> {
    for (const { interceptor, hook, durations, refused, failed } of this.#hooks.values()) {
      const tags = { interceptor, hook }
      yield histogram(
        'myelin.interceptor.duration',
        'Time that a hook of an interceptor took',
        durations,
        tags
      )
      for (const [outcome, count] of Object.entries({ refused, failed }))
        yield counter(
          'myelin.interceptor.rejections',
          'Calls that an interceptor refused or failed on',
          count,
          {
            ...tags,
            outcome
          }
        )
    }
  }
}

function loggable(error: unknown): Error {
  return error instanceof HookTimeoutError ? error : withoutMessage(error)
}

function sourceOf(hook: HookName): QuoteSource {
  if (hook.startsWith('command')) return 'commands'
  return hook.startsWith('query') ? 'queries' : 'events'
}

function toProblem({ context, interceptor, description, quote, quoteSource }: RecentFailure): Problem {
  return {
    kind: 'interceptorFailing',
    severity: 'degraded',
    context,
    title: `The interceptor ${interceptor} is failing in context ${context}`,
    meaning: `${description}. The affected calls are rejected`,
    quote,
    quoteSource,
    remedy: "Fix the plugin or its configuration. The node's log has the stack trace",
    command: ['plugins']
  }
}

export class HookTimeoutError extends Error {
  override readonly name = 'HookTimeoutError'
}
