import type { Clock, Timer } from '../../../kernel/index.js'
import type { ConsensusMetrics } from '../metrics.js'
import type { TaskDeferrer } from '../options.js'
import type { TickSettings, Timing } from '../timing.js'

export interface TickerOptions {
  readonly clock: Pick<Clock, 'monotonicMs' | 'every'>
  readonly runtime: TaskDeferrer
  readonly ticks: TickSettings
  readonly timing: Timing
  readonly metrics: ConsensusMetrics
  readonly tick: (nowMs: number) => void
}

/**
 * Generates ticks from the monotonic clock. Between overdue ticks it yields to I/O, because Node.js runs timers before it reads sockets.
 * After a blocked event loop, a node could otherwise presume its leader dead while the leader's heartbeats sit unread in the socket.
 */
export class Ticker {
  #timer: Timer | undefined
  #countedMs = 0
  #seenMs = 0
  #owed = 0
  #isDeferred = false

  constructor(private readonly options: TickerOptions) {}

  start(): void {
    if (this.#timer !== undefined) return
    const { clock, ticks } = this.options
    this.#countedMs = clock.monotonicMs()
    this.#seenMs = this.#countedMs
    this.#timer = clock.every(ticks.tickMs / 2, () => this.#onTimer())
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#owed = 0
  }

  #onTimer(): void {
    const { clock, ticks, timing, metrics } = this.options
    const nowMs = clock.monotonicMs()
    if (nowMs - this.#seenMs > timing.heartbeatMs) metrics.stalls++
    this.#seenMs = nowMs
    const due = Math.floor((nowMs - this.#countedMs) / ticks.tickMs)
    this.#countedMs += due * ticks.tickMs
    const owedMax = Math.max(1, Math.floor(ticks.electionTicks / 2))
    const owed = Math.min(this.#owed + due, owedMax)
    metrics.missedTicks += this.#owed + due - owed
    this.#owed = owed
    if (!this.#isDeferred) this.#deliverOne()
  }

  #deliverOne(): void {
    if (this.#owed === 0 || this.#timer === undefined) return
    this.#owed--
    this.options.tick(this.options.clock.monotonicMs())
    if (this.#owed === 0) return
    this.#isDeferred = true
    this.options.runtime.defer(() => {
      this.#isDeferred = false
      this.#deliverOne()
    })
  }
}
