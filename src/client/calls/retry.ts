import { ClosedError, ConnectionError, HandlerError, hasCode, MyelinError, Rejection } from '../errors.js'
import type { Call } from './call.js'
import type { Session } from './session.js'
import { sleep } from './waiting.js'

const BACKOFF_MS_MIN = 20
const BACKOFF_MS_MAX = 2_000
/** A call that lasted this long was working, even if it delivered nothing. */
const HEALTHY_AFTER_MS = 10_000

/** Ends a call that the client replaces with a new one, usually because its connection is about to close. It is not reported. */
export class MovedError extends ConnectionError {
  constructor() {
    super('The call was interrupted in order to reconnect')
  }
}

/** Returns whether an error comes from a lost connection, an election or a stopping node, so that the same call may soon succeed. */
export function isTransient(error: unknown): boolean {
  const codes = ['AXONIQ-1100', 'AXONIQ-1400', 'AXONIQ-1500', 'AXONIQ-2100', 'AXONIQ-3001', 'AXONIQ-6000']
  return hasCode(error, ...codes) && !(error instanceof HandlerError)
}

/** Exponential backoff with full jitter. */
export class Backoff {
  #failures = 0

  constructor(
    private readonly session: Session,
    private readonly signal: AbortSignal | undefined
  ) {}

  /** Waits before the next attempt. Rejects if the signal is aborted or the client is closed. */
  wait(): Promise<void> {
    const { options, closed } = this.session
    const limitMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** this.#failures++)
    return sleep(options.clock, limitMs * options.random(), [this.signal, closed])
  }

  reset(): void {
    this.#failures = 0
  }
}

export interface RetryPolicy {
  /** Records that the current attempt has made progress. */
  progressed(): void
  /** Waits until the next attempt is due, or throws if there is none. */
  after(error: unknown): Promise<void>
}

/** Retries an operation that someone is waiting for, until `retryTimeoutMs` have passed without progress. */
export class TimedRetry implements RetryPolicy {
  readonly #backoff: Backoff
  #deadlineMs: number | undefined

  constructor(
    private readonly session: Session,
    signal: AbortSignal | undefined,
    private readonly isRetryable = isTransient
  ) {
    this.#backoff = new Backoff(session, signal)
  }

  progressed(): void {
    this.#deadlineMs = undefined
    this.#backoff.reset()
  }

  async after(error: unknown): Promise<void> {
    const { clock, retryTimeoutMs } = this.session.options
    const nowMs = clock.monotonicMs()
    this.#deadlineMs ??= nowMs + retryTimeoutMs
    if (nowMs >= this.#deadlineMs || !this.isRetryable(error)) throw error
    await this.#backoff.wait()
  }
}

/**
 * Retries a stream for as long as it is wanted, and reports each failure. A call that was working is reopened after any error from the
 * server, because a new call may not have the problem, such as an expired token or a consumer that was too slow.
 */
export class EndlessRetry implements RetryPolicy {
  readonly #backoff: Backoff
  #startedMs: number
  #hasProgressed = false

  constructor(
    private readonly session: Session,
    private readonly signal: AbortSignal | undefined,
    private readonly isRetryable = isTransient
  ) {
    this.#backoff = new Backoff(session, signal)
    this.#startedMs = session.options.clock.monotonicMs()
  }

  progressed(): void {
    this.#hasProgressed = true
  }

  async after(error: unknown): Promise<void> {
    const { clock } = this.session.options
    for (const signal of [this.signal, this.session.closed]) signal?.throwIfAborted()
    const wasWorking = this.#hasProgressed || clock.monotonicMs() - this.#startedMs >= HEALTHY_AFTER_MS
    const isFromServer =
      error instanceof MyelinError && !(error instanceof HandlerError || error instanceof Rejection)
    if (!this.isRetryable(error) && !(wasWorking && isFromServer)) throw error
    if (!(error instanceof MovedError)) this.session.report(error)
    if (wasWorking) this.#backoff.reset()
    await this.#backoff.wait()
    this.#hasProgressed = false
    this.#startedMs = clock.monotonicMs()
  }
}

/** Repeats `attempt` until it succeeds or the policy gives up. */
export async function retrying<T>(policy: RetryPolicy, attempt: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      await policy.after(error)
    }
  }
}

/** Yields the items of `attempt`, which must continue where the previous attempt failed. Closing the client ends an endless stream. */
export async function* resuming<T>(policy: RetryPolicy, attempt: () => AsyncIterable<T>): AsyncGenerator<T> {
  for (;;) {
    try {
      for await (const item of attempt()) {
        policy.progressed()
        yield item
      }
      return
    } catch (error) {
      try {
        await policy.after(error)
      } catch (final) {
        if (policy instanceof EndlessRetry && final instanceof ClosedError) return
        throw final
      }
    }
  }
}

/** Makes a call fail as soon as its connection is about to close, so that `resuming` continues on the next connection. */
export function failOnMove<C extends Pick<Call<unknown, unknown>, 'onMove' | 'cancel'>>(call: C): C {
  call.onMove(() => call.cancel(new MovedError()))
  return call
}
