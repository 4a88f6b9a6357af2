import type { ConnectionCloseReason } from './counters.js'

export interface KeepaliveOptions {
  /** Idle time after which the client is sent a PING. 0 disables keepalive. */
  readonly keepAliveMs: number
  /** How long the client has to acknowledge the PING. */
  readonly keepAliveTimeoutMs: number
  /** How long the client has to send the connection preface, including its SETTINGS frame. */
  readonly prefaceTimeoutMs: number
}

/**
 * A pause of this process must not be mistaken for a silent client. Each check therefore adds at most `STEP_MS_MAX` to the idle time, and a
 * timeout requires `CHECKS_MIN` consecutive idle checks. Pending input is read between the checks.
 */
const STEP_MS_MAX = 200
const CHECKS_MIN = 4

/** Detects dead clients by periodically checking whether any data has arrived. */
export class KeepaliveMonitor {
  /** Whether the client's connection preface has arrived. */
  hasPreface = false
  /** Whether any data has arrived since the last check. */
  hasReceived = false
  #silentMs = 0
  #silentChecks = 0
  #isPingPending = false
  /** The tasks waiting for each unacknowledged PING, oldest first. */
  readonly #pings: (() => void)[][] = []

  constructor(
    private readonly options: KeepaliveOptions,
    private checkedMs: number
  ) {}

  /** Returns `ping` if a keepalive PING is due, or a `ConnectionCloseReason` if the connection must be closed. Otherwise returns undefined. */
  check(nowMs: number): 'ping' | ConnectionCloseReason | undefined {
    const { prefaceTimeoutMs, keepAliveMs, keepAliveTimeoutMs } = this.options
    if (this.hasReceived && this.hasPreface) {
      this.#restart()
      this.#isPingPending = false
    } else {
      this.#silentMs += Math.min(nowMs - this.checkedMs, STEP_MS_MAX)
      this.#silentChecks++
    }
    this.hasReceived = false
    this.checkedMs = nowMs
    if (!this.hasPreface) return this.#isSilentFor(prefaceTimeoutMs) ? 'greeting' : undefined
    if (this.#isPingPending) return this.#isSilentFor(keepAliveTimeoutMs) ? 'silence' : undefined
    if (keepAliveMs === 0 || this.#silentMs < keepAliveMs) return undefined
    this.#restart()
    this.#isPingPending = true
    return 'ping'
  }

  /** Records that a PING was sent. `tasks` run when it is acknowledged, including any that are added to the array later. */
  pingSent(tasks: (() => void)[]): void {
    this.#pings.push(tasks)
  }

  /** Handles a PING acknowledgment. Clients acknowledge PINGs in order. */
  onPingAck(): void {
    for (const task of this.#pings.shift() ?? []) task()
  }

  #restart(): void {
    this.#silentMs = 0
    this.#silentChecks = 0
  }

  #isSilentFor(limitMs: number): boolean {
    return this.#silentMs > limitMs && this.#silentChecks >= CHECKS_MIN
  }
}
