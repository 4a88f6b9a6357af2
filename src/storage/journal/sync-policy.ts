import { type Clock, DurationHistogram, systemClock } from '../../kernel/index.js'
import type { OpenFile } from '../file-system.js'

/** Options for fsyncing small writes directly on the event loop. */
export interface InlineSyncOptions {
  /** After an fsync that takes longer than this, fsyncs move to the thread pool for a while (`myelin.journal.quick-sync-limit`). */
  readonly limitMs: number
  /** Returns monotonic time in milliseconds. */
  readonly now: () => number
  /** Resolves once the data written to sockets in the current tick has been sent. */
  readonly afterSends: () => Promise<void>
}

/** Maximum size of a write that is fsynced inline: one or two disk blocks. A larger write suggests that the event loop is busy. */
const QUICK_BYTES_MAX = 4 * 1024
/** Cooldown after a slow inline fsync, as a multiple of its duration. Slow fsyncs thus block the event loop at most 2% of the time. */
const COOLDOWN_FACTOR = 50
const COOLDOWN_MS_MAX = 60_000

/**
 * Decides whether an fsync runs inline or in the thread pool. The pool keeps a slow disk from blocking the event loop, but costs two
 * context switches. On a fast disk, these take longer than the fsync itself, so small writes are fsynced inline. After a slow inline fsync,
 * the pool takes over for a cooldown period. The period doubles with each consecutive slow inline fsync.
 */
export class SyncPolicy {
  syncsInLoop = 0
  /** The latency of the fsyncs, including any wait for the thread pool. */
  readonly durations = new DurationHistogram()
  #cooldownUntilMs = Number.NEGATIVE_INFINITY
  #consecutiveSlowSyncs = 0

  constructor(
    private readonly quick: InlineSyncOptions | undefined,
    private readonly clock: Pick<Clock, 'monotonicMs'> = systemClock
  ) {}

  async sync(file: OpenFile, bytes: number): Promise<void> {
    const { quick } = this
    if (quick === undefined || bytes > QUICK_BYTES_MAX || quick.now() < this.#cooldownUntilMs) {
      const startMs = this.clock.monotonicMs()
      await file.sync()
      return this.durations.record(this.clock.monotonicMs() - startMs)
    }
    await quick.afterSends()
    const startMs = quick.now()
    file.syncNow()
    this.syncsInLoop++
    const endMs = quick.now()
    this.durations.record(endMs - startMs)
    this.#updateCooldown(startMs, endMs, quick.limitMs)
  }

  #updateCooldown(startMs: number, endMs: number, limitMs: number): void {
    const durationMs = endMs - startMs
    if (durationMs <= limitMs) {
      this.#consecutiveSlowSyncs = 0
      return
    }
    this.#cooldownUntilMs =
      endMs + Math.min(durationMs * COOLDOWN_FACTOR * 2 ** this.#consecutiveSlowSyncs, COOLDOWN_MS_MAX)
    this.#consecutiveSlowSyncs++
  }
}
