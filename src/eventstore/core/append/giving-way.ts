import type { Clock } from '../../../kernel/index.js'

/** The work gets a fifth of the time. */
const PAUSE_FOR_EACH_MS = 4
/** Timers are no finer than this, so shorter pauses are collected. */
const PAUSE_MS_MIN = 1
/** On a busy node a step takes long because it waits. The work must still advance there. */
const PAUSE_MS_MAX = 20
const RECENT_MS = 100

export interface AppendedTo {
  readonly options: { readonly clock: Clock }
  lastToken(): number
}

/** Slows long work down while events are appended to its context, so that most appends do not meet it. Otherwise it runs at full speed. */
export class GivingWay {
  #owedMs = 0
  #lastToken: number | undefined
  #appendedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly context: AppendedTo) {}

  /** Counts a step of the work that began at this monotonic time. */
  workedSince(beganMs: number): void {
    const nowMs = this.context.options.clock.monotonicMs()
    const lastToken = this.context.lastToken()
    if (lastToken > (this.#lastToken ?? lastToken)) this.#appendedMs = nowMs
    this.#lastToken = lastToken
    if (nowMs - this.#appendedMs < RECENT_MS) this.#owedMs += (nowMs - beganMs) * PAUSE_FOR_EACH_MS
  }

  /** How long the caller must pause before its next step; mostly 0. */
  takePauseMs(): number {
    if (this.#owedMs < PAUSE_MS_MIN) return 0
    const pauseMs = Math.min(Math.round(this.#owedMs), PAUSE_MS_MAX)
    this.#owedMs = 0
    return pauseMs
  }
}
