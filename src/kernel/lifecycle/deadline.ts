import type { Clock, Timer } from '../clock.js'

export const IS_LATE = Symbol('late')

export interface Limits {
  readonly clock: Clock
  readonly deadlineMs: number
  /** When this is aborted, `work` has only `graceMs` left. */
  readonly cancel?: AbortSignal
  readonly graceMs?: number
}

/** The result of `work`, or `IS_LATE` when it takes longer than the deadline. The caller must then abort `work`; its result is dropped. */
export async function withDeadline<T>(
  limits: Limits,
  work: () => T | Promise<T>
): Promise<T | typeof IS_LATE> {
  const { clock, deadlineMs, cancel, graceMs = deadlineMs } = limits
  let timer: Timer | undefined
  let shorten = () => {}
  const late = new Promise<typeof IS_LATE>(resolve => {
    const limitTo = (ms: number) => {
      timer?.cancel()
      timer = clock.after(ms, () => resolve(IS_LATE))
    }
    limitTo(deadlineMs)
    shorten = () => limitTo(graceMs)
  })
  cancel?.addEventListener('abort', shorten, { once: true })
  try {
    return await Promise.race([invoke(work), late])
  } finally {
    timer?.cancel()
    cancel?.removeEventListener('abort', shorten)
  }
}

/** Turns an error that `work` throws synchronously into a rejected promise. */
async function invoke<T>(work: () => T | Promise<T>): Promise<T> {
  return work()
}
