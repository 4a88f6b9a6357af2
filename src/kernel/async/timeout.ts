import type { Clock } from '../clock.js'

/** The result of `withTimeout` when the work has not finished in time. */
export const TIMED_OUT = Symbol('timed out')

export interface TimeoutOptions {
  readonly clock: Pick<Clock, 'after'>
  readonly timeoutMs: number
  /** If `signal` is aborted during the wait, the remaining time is replaced with `graceMs`. */
  readonly cancel?: { readonly signal: AbortSignal; readonly graceMs: number }
}

/**
 * Calls `work` and returns its result, or resolves with `TIMED_OUT` after `timeoutMs`.
 *
 * A timeout does not cancel the work; the caller must do that. A result or an error that arrives after the timeout is discarded.
 */
export async function withTimeout<T>(
  { clock, timeoutMs, cancel }: TimeoutOptions,
  work: () => T | Promise<T>
): Promise<T | typeof TIMED_OUT> {
  let expire = () => {}
  const expired = new Promise<typeof TIMED_OUT>(resolve => {
    expire = () => resolve(TIMED_OUT)
  })
  let timer = clock.after(timeoutMs, expire)
  const startGracePeriod = () => {
    timer.cancel()
    timer = clock.after(cancel!.graceMs, expire)
  }
  cancel?.signal.addEventListener('abort', startGracePeriod)
  try {
    return await Promise.race([work(), expired])
  } finally {
    timer.cancel()
    cancel?.signal.removeEventListener('abort', startGracePeriod)
  }
}
