import { checkDuration, checkInteger, checkObject, invalid } from '../check.js'
import type { Duration } from '../types.js'

/** When an event that has failed is tried again. The delay doubles with each attempt. */
export interface RetryOptions {
  /** The first delay. Defaults to a second. */
  readonly delay?: Duration | undefined
  /** The longest delay, up to seven days. Defaults to an hour, or to a minute for a projection. */
  readonly maxDelay?: Duration | undefined
  /** How often to try in all. The event is then parked, or the effect has failed. Defaults to no limit, or to 10 for an effect. */
  readonly attempts?: number | undefined
}

export interface RetryPolicy {
  readonly delayMs: number
  readonly maxDelayMs: number
  readonly attempts: number
}

/** It makes nine attempts in the first five minutes. */
export const DEFAULT_RETRY: RetryPolicy = {
  delayMs: 1000,
  maxDelayMs: 3_600_000,
  attempts: Number.POSITIVE_INFINITY
}
const DELAY_MS_MAX = 7 * 24 * 3_600_000

/** Checks the option `retry`, and fills in the defaults. */
export function toRetryPolicy(options: RetryOptions = {}, defaults = DEFAULT_RETRY): RetryPolicy {
  const {
    delay = defaults.delayMs,
    maxDelay,
    attempts = defaults.attempts
  } = checkObject('retry', options, ['delay', 'maxDelay', 'attempts'])
  const checkDelay = (name: string, value: Duration) => {
    const delayMs = checkDuration(`retry.${name}`, value)
    if (delayMs < 1 || delayMs > DELAY_MS_MAX) throw invalid(`retry.${name}`, "from '1ms' to '7d'", value)
    return delayMs
  }
  const delayMs = checkDelay('delay', delay)
  const maxDelayMs = checkDelay('maxDelay', maxDelay ?? Math.max(delayMs, defaults.maxDelayMs))
  if (attempts !== Number.POSITIVE_INFINITY) checkInteger('retry.attempts', attempts, 1)
  return { delayMs, maxDelayMs, attempts }
}

/** Returns how long to wait after this many failed attempts, or undefined if they are used up. */
export function delayAfter(attempts: number, policy: RetryPolicy): number | undefined {
  if (attempts >= policy.attempts) return undefined
  return Math.min(policy.delayMs * 2 ** (attempts - 1), policy.maxDelayMs)
}
