import { DelayedTask, sleep, yieldToEventLoop } from '../../kernel/index.js'
import { type EventSegments, StorageFullError } from '../../storage/index.js'
import type { ContextOptions } from './event-store-options.js'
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
const FULL_DISK_RETRY_MS = 500
/** A follower combines small writes until they reach this size or age. Readers get the events from memory meanwhile. */
const COMBINED_BYTES_MAX = 32 * 1024
const COMBINED_MS_MAX = 20

/**
 * Writes applied transactions to the segment files, and holds up the log when the disk cannot keep up. It counts the bytes that entries
 * write. The size of the log is no measure of that: an entry of a few bytes may move a snapshot, rewrite an event's tags or publish a
 * scheduled event, each of which can have megabytes.
 */
export class ApplyThrottle {
  #eventBytes = 0
  #nextPauseBytes = BYTES_PER_PAUSE
  #flushing: Promise<void> | undefined
  #isDiskFull = false
  #isClosed = false
  readonly #delayedFlush: DelayedTask

  constructor(
    private readonly segments: EventSegments,
    private readonly overlay: StateOverlay,
    private readonly index: { readonly pendingBytes: number },
    private readonly options: ContextOptions
  ) {
    this.#delayedFlush = new DelayedTask(options.clock, () => void this.#flush())
  }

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
    await this.endBatch()
    await yieldToEventLoop(this.options.clock)
    const { unfrozenBytes } = this.overlay
    if (unfrozenBytes >= UNCHECKPOINTED_BYTES_MAX || this.index.pendingBytes > UNWRITTEN_INDEX_BYTES_MAX)
      await checkpoint()
    // Start early, so that entries wait only if the disk is slower than they are.
    else if (unfrozenBytes >= UNCHECKPOINTED_BYTES_MAX / 2) void checkpoint()
  }

  get #writtenBytes(): number {
    return this.#eventBytes + this.overlay.writtenBytes
  }

  /** Whether the disk is full and more than `unwrittenBytesMax` bytes are waiting to be written. A leader must then reject appends. */
  get isBehind(): boolean {
    return this.#isDiskFull && this.segments.unwrittenBytes > this.options.unwrittenBytesMax
  }

  /**
   * Flushes the segments, and never rejects. If the disk is full, the journal still has the events, and the next call retries. The segments
   * report I/O errors themselves.
   */
  #flush(): Promise<void> {
    this.#flushing ??= this.segments.flush().then(
      () => {
        this.#flushing = undefined
        this.#setDiskFull(false)
        // Events that were applied during this write must not wait for another batch, which may never come.
        if (this.segments.unwrittenBytes > 0) this.#delayedFlush.schedule(COMBINED_MS_MAX)
      },
      (error: unknown) => {
        this.#flushing = undefined
        if (error instanceof StorageFullError) this.#setDiskFull(true)
      }
    )
    return this.#flushing
  }

  /**
   * Called after each batch of applied entries. If it returns a promise, the next batch waits for it. A leader writes at once, so that
   * acknowledged events can be recovered from its files if every journal is lost.
   */
  endBatch(isFollower = false): Promise<void> | undefined {
    if (
      isFollower &&
      this.segments.unwrittenBytes < Math.min(COMBINED_BYTES_MAX, this.options.unwrittenBytesMax)
    ) {
      this.#delayedFlush.schedule(COMBINED_MS_MAX)
      return undefined
    }
    const flushing = this.#flush()
    return this.segments.unwrittenBytes > this.options.unwrittenBytesMax
      ? flushing.then(() => this.#awaitDiskSpace())
      : undefined
  }

  close(): Promise<void> {
    this.#isClosed = true
    this.#delayedFlush.stop()
    return this.segments.close()
  }

  /**
   * Waits while the disk is full and the unwritten data exceeds twice `unwrittenBytesMax`. A leader limits that data by rejecting appends,
   * but a follower keeps receiving entries. The follower must therefore stop applying them and leave them in the journal.
   */
  async #awaitDiskSpace(): Promise<void> {
    const { clock, unwrittenBytesMax } = this.options
    const canRecover = () => this.#isDiskFull && !this.#isClosed && this.segments.failure === undefined
    while (canRecover() && this.segments.unwrittenBytes > 2 * unwrittenBytesMax) {
      await sleep(clock, FULL_DISK_RETRY_MS)
      await this.#flush()
    }
    // The context is about to be closed, or is still replaying its log. Stop applying entries, so that memory does not fill up.
    if (this.segments.failure !== undefined) throw this.segments.failure
  }

  #setDiskFull(isFull: boolean): void {
    if (this.#isDiskFull === isFull) return
    this.#isDiskFull = isFull
    const { name: context, directory, log } = this.options
    if (isFull) log.error({ context, directory }, 'cannot write event segments: the disk is full')
    else log.info({ context, directory }, 'event segments can be written again')
  }
}
