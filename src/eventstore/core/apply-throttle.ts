import { type Clock, yieldToEventLoop } from '../../kernel/index.js'
import type { SegmentFlusher } from './state/segment-flusher.js'
import type { StateOverlay } from './state/state-overlay.js'

/** Copying this much takes a few milliseconds. */
const BYTES_PER_PAUSE = 8 * 1024 * 1024
/**
 * The most memory for changed keys before entries wait for a checkpoint. Writing them takes several times as much, mostly in the engine's
 * batch and memtables, and the allocator rarely returns that memory. The checkpoint in progress is not counted.
 */
export const UNCHECKPOINTED_BYTES_MAX = 16 * 1024 * 1024
/** The same limit for aggregate indexes. It is higher because every append adds to them. */
const UNWRITTEN_INDEX_BYTES_MAX = 64 * 1024 * 1024

/**
 * Applies backpressure by the bytes that entries write. The size of the log is no measure of that: an entry of a few bytes may move a
 * snapshot, rewrite an event's tags or publish a scheduled event, each of which can have megabytes.
 */
export class ApplyThrottle {
  #eventBytes = 0
  #nextPauseBytes = BYTES_PER_PAUSE

  constructor(
    private readonly overlay: StateOverlay,
    private readonly index: { readonly pendingBytes: number },
    private readonly flusher: SegmentFlusher,
    private readonly clock: Clock
  ) {}

  eventsStored(bytes: number): void {
    this.#eventBytes += bytes
  }

  /** Whether the next entry must wait for `pause`. */
  get isPauseDue(): boolean {
    return this.#writtenBytes >= this.#nextPauseBytes
  }

  /** Lets other work run, and waits if the disk has not kept up. `checkpoint` writes the changed keys, and never rejects. */
  async pause(checkpoint: () => Promise<void> | undefined): Promise<void> {
    this.#nextPauseBytes = this.#writtenBytes + BYTES_PER_PAUSE
    await this.flusher.endBatch()
    await yieldToEventLoop(this.clock)
    const { unfrozenBytes } = this.overlay
    if (unfrozenBytes >= UNCHECKPOINTED_BYTES_MAX || this.index.pendingBytes > UNWRITTEN_INDEX_BYTES_MAX)
      await checkpoint()
    // Start early, so that entries wait only if the disk is slower than they are.
    else if (unfrozenBytes >= UNCHECKPOINTED_BYTES_MAX / 2) void checkpoint()
  }

  get #writtenBytes(): number {
    return this.#eventBytes + this.overlay.writtenBytes
  }
}
