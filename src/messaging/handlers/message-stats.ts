import { type Clock, RateMeter } from '../../kernel/index.js'
import type { ErrorCode } from '../../wire/index.js'
import { MessageTimers } from '../flow/message-timers.js'

/** Counters and latencies of either commands or queries, for metrics. */
export class MessageStats {
  /** Arrival rates by context. */
  readonly rates = new Map<string, RateMeter>()
  readonly timers = new MessageTimers()
  /** Number of error responses that the server generated itself, by error code. */
  readonly failures = new Map<ErrorCode, number>()
  /** Number of error responses from handlers. */
  handlerErrors = 0
  /** Number of responses that arrived when their request was no longer in progress. */
  lateResponses = 0
  /** Number of commands that were rerouted because their handler went away before receiving them. Not counted for queries. */
  rerouted = 0

  constructor(private readonly clock: Clock) {}

  received(context: string): void {
    let rate = this.rates.get(context)
    if (rate === undefined) {
      rate = new RateMeter(this.clock)
      this.rates.set(context, rate)
    }
    rate.mark()
  }

  failed(code: ErrorCode): void {
    this.failures.set(code, (this.failures.get(code) ?? 0) + 1)
  }

  removeContext(context: string): void {
    this.rates.delete(context)
    this.timers.removeContext(context)
  }
}
