import type { Logger } from '../../../kernel/index.js'
import type { Timing } from '../timing.js'
import type { LogWriter } from './log-writer.js'

/** While the disk is stalled, the node tries again at this interval to hand over its remaining leaderships. */
const RETRY_MS = 1000

export interface DiskWatchdogNeeds {
  readonly writer: Pick<LogWriter, 'writingMs' | 'refusal'>
  readonly timing: Timing
  readonly logger: Logger
  readonly onFatal: (error: unknown) => void
}

/**
 * Detects a disk that is stalled or full. The other members can commit without this node if they are a majority, so it hands its
 * leaderships over to them. If a write does not end at all, the process is ended after `diskTimeoutMs`.
 */
export class DiskWatchdog {
  #nextMs = 0
  #isSlow = false
  #hasEnded = false

  constructor(private readonly needs: DiskWatchdogNeeds) {}

  /** True if a write takes longer than two election timeouts, or the log has no space for it. */
  get isStalled(): boolean {
    const { writer, timing } = this.needs
    return writer.writingMs > 2 * timing.minElectionMs || writer.refusal !== undefined
  }

  /** True when leaderships should be handed over; again and again while the disk is stalled. */
  check(nowMs: number): boolean {
    const { writer, timing, logger, onFatal } = this.needs
    const { writingMs } = writer
    if (writingMs > timing.diskTimeoutMs && !this.#hasEnded) {
      this.#hasEnded = true
      onFatal(new Error(`a write to the log has not ended for ${Math.round(writingMs)} ms`))
    }
    const wasSlow = this.#isSlow
    this.#isSlow = this.isStalled
    if (!this.#isSlow || (wasSlow && nowMs < this.#nextMs)) return false
    this.#nextMs = nowMs + RETRY_MS
    if (wasSlow) return true
    const reason = writer.refusal?.message ?? 'a write does not end'
    logger.warn(
      { writingMs, reason },
      'the disk of the log is stalled or full: leaderships are handed over to other nodes'
    )
    return true
  }
}
