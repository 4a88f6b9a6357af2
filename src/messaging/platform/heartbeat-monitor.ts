import type { Clock, Scheduler, Timer } from '../../kernel/index.js'
import type { ClientSession } from './client-session.js'
import { supportsHeartbeats } from './client-version.js'
import { encodeInstruction } from './instruction-tracker.js'

export interface HeartbeatOptions {
  readonly enabled: boolean
  readonly sendIntervalMs: number
  readonly sendInitialDelayMs: number
  readonly checkIntervalMs: number
  readonly checkInitialDelayMs: number
  /** How long a client may go without a heartbeat before it is disconnected. Applies only after the client's first heartbeat. */
  readonly timeoutMs: number
}

const BEAT = encodeInstruction({ $case: 'heartbeat', value: {} })
/** Heartbeats take their own turns in the scheduler, so that they never wait behind the backlog of a context. */
const OWNER = '<heartbeats>'

/** Sends heartbeats to the clients that support them, and detects clients that have stopped responding. Does nothing unless enabled. */
export class HeartbeatMonitor {
  #timers: Timer[] = []
  #checkedAtMs: number | undefined
  #isSending = false

  constructor(
    private readonly options: HeartbeatOptions,
    private readonly deps: { readonly clock: Clock; readonly scheduler: Scheduler },
    private readonly sessions: () => Iterable<ClientSession>,
    private readonly onTimeout: (session: ClientSession) => void
  ) {
    if (!options.enabled) return
    this.#start(options.sendInitialDelayMs, options.sendIntervalMs, () => this.#send())
    this.#start(options.checkInitialDelayMs, options.checkIntervalMs, () => this.#check())
  }

  stop(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#timers = []
  }

  #start(initialDelayMs: number, intervalMs: number, task: () => void): void {
    const first = this.deps.clock.after(initialDelayMs, () => {
      this.#timers.push(this.deps.clock.every(intervalMs, task))
      task()
    })
    this.#timers.push(first)
  }

  #send(): void {
    if (this.#isSending) return
    this.#isSending = true
    void this.deps.scheduler.forEach(OWNER, this.#sendInSteps())
  }

  *#sendInSteps(): Iterable<void> {
    for (const session of this.sessions()) {
      if (!session.hasBackpressure && supportsHeartbeats(session.version)) session.write(BEAT)
      yield
    }
    this.#isSending = false
  }

  /** Detects timed-out clients. Skips the check if the timer fired late: this process was stalled, so heartbeats may still be unread. */
  #check(): void {
    const nowMs = this.deps.clock.monotonicMs()
    const isLate =
      this.#checkedAtMs !== undefined && nowMs - this.#checkedAtMs > 2 * this.options.checkIntervalMs
    this.#checkedAtMs = nowMs
    if (isLate) return
    const cutoffMs = nowMs - this.options.timeoutMs
    const isSilent = ({ isClosed, lastHeartbeatMs = cutoffMs }: ClientSession) =>
      !isClosed && lastHeartbeatMs < cutoffMs
    void this.deps.scheduler.forEach('<timeouts>', [...this.sessions()].filter(isSilent), session => {
      if (isSilent(session)) this.onTimeout(session)
    })
  }
}
