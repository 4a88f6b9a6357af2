import type { Clock } from '../types.js'

export type Signals = readonly (AbortSignal | undefined)[]

/** Lets tasks wait for a change of the state that they share. */
export class Monitor {
  #waiting: (() => void)[] = []

  /** Resolves once `condition` holds. It is evaluated now, and after each `notify`. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>(resolve => this.#waiting.push(resolve))
  }

  notify(): void {
    if (this.#waiting.length > 0) for (const resolve of this.#waiting.splice(0)) resolve()
  }
}

/** Runs tasks one at a time, in call order. The kernel has one too, but the client imports nothing of the server. */
export class Mutex {
  #tail: Promise<unknown> = Promise.resolve()

  /** Runs `task` once all earlier ones have settled, and returns its result. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    const result = this.#tail.then(task)
    this.#tail = result.catch(() => {})
    return result
  }

  /** Resolves once the tasks so far have settled. Never rejects. */
  async idle(): Promise<void> {
    await this.#tail
  }
}

/** Each signal gets one event listener for all its callbacks, because Node.js warns at eleven, and adding one is slow. */
const callbacks = new WeakMap<AbortSignal, Set<(reason: unknown) => void>>()

/** Calls `callback` when a signal is aborted, or at once if one already is. Returns a function that stops listening. */
export function onAbort(signals: Signals, callback: (reason: unknown) => void): () => void {
  const aborted = signals.find(signal => signal?.aborted)
  if (aborted !== undefined) callback(aborted.reason)
  else for (const signal of signals) if (signal !== undefined) callbacksOf(signal).add(callback)
  return () => {
    for (const signal of signals) if (signal !== undefined) callbacks.get(signal)?.delete(callback)
  }
}

function callbacksOf(signal: AbortSignal): Set<(reason: unknown) => void> {
  const known = callbacks.get(signal)
  if (known !== undefined) return known
  const added = new Set<(reason: unknown) => void>()
  callbacks.set(signal, added)
  signal.addEventListener('abort', () => {
    for (const callback of added) callback(signal.reason)
    added.clear()
  })
  return added
}

/** Settles like `promise`, but rejects with a signal's reason as soon as one is aborted. */
export async function abortable<T>(promise: PromiseLike<T>, signals: Signals): Promise<T> {
  let stopListening = () => {}
  try {
    return await new Promise<T>((resolve, reject) => {
      promise.then(resolve, reject)
      stopListening = onAbort(signals, reject)
    })
  } finally {
    stopListening()
  }
}

/** Settles like `promise`, but resolves with undefined after `timeoutMs`. */
export async function within<T>(
  clock: Clock,
  timeoutMs: number,
  promise: T
): Promise<Awaited<T> | undefined> {
  let timer: { cancel(): void } | undefined
  const timeout = new Promise<undefined>(resolve => {
    timer = clock.after(timeoutMs, () => resolve(undefined))
  })
  try {
    return await Promise.race([promise, timeout])
  } finally {
    timer?.cancel()
  }
}

/** Resolves after `delayMs`, or rejects with a signal's reason as soon as one is aborted. */
export async function sleep(clock: Pick<Clock, 'after'>, delayMs: number, signals: Signals): Promise<void> {
  let timer: { cancel(): void } | undefined
  const elapsed = new Promise<void>(resolve => {
    timer = clock.after(delayMs, resolve)
  })
  await abortable(elapsed, signals).finally(() => timer?.cancel())
}
