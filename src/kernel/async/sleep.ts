import type { Clock } from '../clock.js'

/**
 * Resolves after `delayMs`. Like every timer of a `Clock`, it does not keep the process alive.
 *
 * Rejects with `signal.reason` if `signal` is aborted before or during the sleep. The abort listener is removed when the sleep ends, so the
 * signal may be long-lived.
 */
export function sleep(clock: Pick<Clock, 'after'>, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const onAbort = () => {
      timer.cancel()
      reject(signal?.reason)
    }
    const timer = clock.after(delayMs, () => {
      signal?.removeEventListener('abort', onAbort)
      resolve()
    })
    signal?.addEventListener('abort', onAbort, { once: true })
  })
}

/** Resolves once pending I/O has been served, so that a long task does not block the event loop. Keeps the process alive. */
export function yieldToEventLoop(clock: Pick<Clock, 'defer'>): Promise<void> {
  return new Promise(resolve => clock.defer(resolve))
}
