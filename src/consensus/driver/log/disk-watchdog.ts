import type { Logger } from '../../../kernel/index.js'
import type { Timing } from '../timing.js'
import type { LogWriter } from './log-writer.js'

/** Interval for retrying leadership transfers while the disk is stalled. */
const RETRY_MS = 1000
/** A longer gap between two checks means that the process was frozen, so the rest of the gap is not held against the disk. */
const GAP_MS_MAX = 1000

export interface DiskWatchdogDeps {
  readonly writer: Pick<LogWriter, 'writingMs' | 'refusal'>
  readonly timing: Timing
  readonly logger: Logger
  readonly onFatal: (error: unknown) => void
}

/**
 * Detects a stalled or full disk. Leadership can then be transferred, provided that the other members form a quorum. Exits the process if a
 * write takes longer than `diskTimeoutMs`.
 */
export class DiskWatchdog {
  #nextMs = 0
  #checkedMs = 0
  /** How long the current write has been pending while the process was running. */
  #waitedMs = 0
  #isSlow = false
  #hasEnded = false

  constructor(private readonly deps: DiskWatchdogDeps) {}

  /** Whether the disk is full, or a write has been pending for more than twice the minimum election timeout. */
  get isStalled(): boolean {
    const { writer, timing } = this.deps
    return writer.writingMs > 2 * timing.minElectionMs || writer.refusal !== undefined
  }

  /** Returns true if leadership should be transferred now: when the disk stalls, and then once a second until it recovers. */
  check(nowMs: number): boolean {
    const { writer, timing, logger, onFatal } = this.deps
    const { writingMs } = writer
    this.#waitedMs = Math.min(writingMs, this.#waitedMs + Math.min(nowMs - this.#checkedMs, GAP_MS_MAX))
    this.#checkedMs = nowMs
    if (this.#waitedMs > timing.diskTimeoutMs && !this.#hasEnded) {
      this.#hasEnded = true
      onFatal(new Error(`a log write has been pending for ${Math.round(writingMs)} ms`))
    }
    const wasSlow = this.#isSlow
    this.#isSlow = this.isStalled
    if (!this.#isSlow || (wasSlow && nowMs < this.#nextMs)) return false
    this.#nextMs = nowMs + RETRY_MS
    if (wasSlow) return true
    const reason = writer.refusal?.message ?? 'a write is not completing'
    logger.warn({ writingMs, reason }, 'log disk is stalled or full; transferring leadership to other nodes')
    return true
  }
}
