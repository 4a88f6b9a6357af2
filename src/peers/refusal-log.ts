import type { Clock, Logger } from '../kernel/index.js'

const CALLERS_MAX = 100
const QUIET_MS = 10 * 60_000

/** Logs rejected callers without flooding the log. A caller is logged again only after ten minutes without a rejection. */
export class RefusalLog {
  /** The time of each caller's latest rejection. */
  readonly #refusedMs = new Map<string, number>()

  constructor(
    private readonly log: Logger,
    private readonly clock: Clock,
    /** The log message, which states what was rejected. */
    private readonly message: string
  ) {}

  refused(caller: string, fields: object): void {
    const nowMs = this.clock.monotonicMs()
    const lastMs = this.#refusedMs.get(caller) ?? Number.NEGATIVE_INFINITY
    if (!this.#refusedMs.has(caller) && this.#refusedMs.size >= CALLERS_MAX && !this.#evictExpired(nowMs))
      return
    this.#refusedMs.set(caller, nowMs)
    if (nowMs - lastMs < QUIET_MS) return
    this.log.warn(fields, this.message)
  }

  #evictExpired(nowMs: number): boolean {
    for (const [caller, refusedMs] of this.#refusedMs)
      if (nowMs - refusedMs >= QUIET_MS) this.#refusedMs.delete(caller)
    return this.#refusedMs.size < CALLERS_MAX
  }
}
