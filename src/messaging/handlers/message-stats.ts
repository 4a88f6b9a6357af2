import { type Clock, DurationHistogram, type Logger, RateMeter } from '../../kernel/index.js'
import type { ErrorCode } from '../../wire/index.js'
import { MessageTimers } from '../flow/message-timers.js'
import type { MessageFailure } from './error-response.js'
import type { FailedMessages } from './failed-messages.js'
import { FailureTable } from './failure-table.js'

/** Counters and latencies of either commands or queries, for metrics. */
export class MessageStats {
  /** Arrival rates by context. */
  readonly rates = new Map<string, RateMeter>()
  readonly timers = new MessageTimers()
  /** The latencies of the messages that a handler has responded to, by context. */
  readonly latencies = new Map<string, DurationHistogram>()
  /** Number of errors that the server generated itself, by error code. Excludes subscription queries. */
  readonly failures = new Map<ErrorCode, number>()
  readonly failuresByName: FailureTable
  /** Number of error responses from handlers. */
  handlerErrors = 0
  /** Number of responses that arrived when their request was no longer in progress. */
  lateResponses = 0
  /** Number of commands that were rerouted because their handler went away before receiving them. Not counted for queries. */
  rerouted = 0

  constructor(
    private readonly clock: Clock,
    log: Logger
  ) {
    this.failuresByName = new FailureTable(clock, log)
  }

  received(context: string): void {
    let rate = this.rates.get(context)
    if (rate === undefined) {
      rate = new RateMeter(this.clock)
      this.rates.set(context, rate)
      this.latencies.set(context, new DurationHistogram())
    }
    rate.mark()
  }

  responded(context: string, durationMs: number): void {
    this.latencies.get(context)?.record(durationMs)
  }

  /** Counts a message that the server has failed. Only the caller's node calls this, so that the counts of all nodes can be added up. */
  failed(context: string, kind: FailedMessages['kind'], name: string, failure: MessageFailure): void {
    if (kind !== 'subscription_query')
      this.failures.set(failure.code, (this.failures.get(failure.code) ?? 0) + 1)
    this.failuresByName.record(context, kind, name, failure)
  }

  removeContext(context: string): void {
    this.rates.delete(context)
    this.latencies.delete(context)
    this.failuresByName.removeContext(context)
    this.timers.removeContext(context)
  }
}
