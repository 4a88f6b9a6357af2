import type { EndReason } from './counters.js'

export interface LivenessOptions {
  /** After this silence the client gets a ping; 0: never. */
  readonly keepAliveMs: number
  /** How long the client may take to answer the ping. */
  readonly keepAliveTimeoutMs: number
  /** How long the client may take to send its first HTTP/2 frame. */
  readonly greetingMs: number
}

/**
 * If this process was suspended, it has not read either. So at most `STEP_MS_MAX` between two checks counts as silence of the client, and
 * the connection ends only after `CHECKS_MIN` silent checks in a row: between them the process reads what has arrived.
 */
const STEP_MS_MAX = 200
const CHECKS_MIN = 4

/** Decides whether the client is still there, by what has arrived between two checks. */
export class Liveness {
  /** The first frame of the client has arrived. */
  hasGreeted = false
  /** Something has arrived since the last check. */
  isHeard = false
  #silentMs = 0
  #silentChecks = 0
  #isAsked = false
  /** For each unanswered ping, the oldest first, the tasks that run when the answer arrives. */
  readonly #pings: (() => void)[][] = []

  constructor(
    private readonly options: LivenessOptions,
    private checkedMs: number
  ) {}

  /** What to do now: send a ping, or end the connection for the returned reason. Undefined: nothing. */
  check(nowMs: number): 'ping' | EndReason | undefined {
    const { greetingMs, keepAliveMs, keepAliveTimeoutMs } = this.options
    if (this.isHeard && this.hasGreeted) {
      this.#restart()
      this.#isAsked = false
    } else {
      this.#silentMs += Math.min(nowMs - this.checkedMs, STEP_MS_MAX)
      this.#silentChecks++
    }
    this.isHeard = false
    this.checkedMs = nowMs
    if (!this.hasGreeted) return this.#isSilentFor(greetingMs) ? 'greeting' : undefined
    if (this.#isAsked) return this.#isSilentFor(keepAliveTimeoutMs) ? 'silence' : undefined
    if (keepAliveMs === 0 || this.#silentMs < keepAliveMs) return undefined
    this.#restart()
    this.#isAsked = true
    return 'ping'
  }

  /** A ping is sent. When it is answered, `tasks` run, also those that were added after this call. */
  asked(tasks: (() => void)[]): void {
    this.#pings.push(tasks)
  }

  /** Pings are answered in their order. */
  pong(): void {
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
