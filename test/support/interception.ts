import { type Clock, type Logger, Scheduler, silentLogger, systemClock } from '../../src/kernel/index.js'
import { type Hooks, Interception, InterceptorStats } from '../../src/wire/index.js'

export const HOOK_TIMEOUT_MS = 5000

export interface InterceptionFixture {
  readonly clock?: Clock
  /** By default, the event loop is never idle. */
  readonly idleMs?: () => number
  readonly log?: Logger
  readonly messageBytesMax?: number
}

/** Creates the interception of a node whose node-wide interceptors have these hooks, and are all named `tested`. */
export function createInterception(all: readonly Hooks[], fixture: InterceptionFixture = {}) {
  const {
    clock = systemClock,
    idleMs = () => 0,
    log = silentLogger,
    messageBytesMax = 4 * 1024 * 1024
  } = fixture
  const stats = new InterceptorStats(clock, log)
  const interceptors = all.map(hooks => ({ name: 'tested', ...hooks }))
  return {
    stats,
    interception: new Interception(interceptors, {
      messageBytesMax,
      timeoutMs: HOOK_TIMEOUT_MS,
      clock,
      scheduler: new Scheduler(clock),
      idleMs,
      stats
    })
  }
}

export function interceptionWith(...all: readonly Hooks[]): Interception {
  return createInterception(all).interception
}

export const NO_INTERCEPTION = interceptionWith()
