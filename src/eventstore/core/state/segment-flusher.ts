import { sleep } from '../../../kernel/index.js'
import { type EventSegments, StorageFullError } from '../../../storage/index.js'
import type { ContextOptions } from '../event-store-options.js'

const FULL_DISK_RETRY_MS = 500

/** Writes applied transactions to the segment files, and applies backpressure to the log when the disk cannot keep up. */
export class SegmentFlusher {
  #flushing: Promise<void> | undefined
  #isDiskFull = false
  #isClosed = false

  constructor(
    private readonly segments: EventSegments,
    private readonly options: ContextOptions
  ) {}

  /** Whether the disk is full and more than `unwrittenBytesMax` bytes are waiting to be written. A leader must then reject appends. */
  get isBehind(): boolean {
    return this.#isDiskFull && this.segments.unwrittenBytes > this.options.unwrittenBytesMax
  }

  /**
   * Flushes the segments, and never rejects. If the disk is full, the journal still has the events, and the next call retries. The segments
   * report I/O errors themselves.
   */
  #run(): Promise<void> {
    this.#flushing ??= this.segments
      .flush()
      .then(() => this.#setDiskFull(false))
      .catch((error: unknown) => {
        if (error instanceof StorageFullError) this.#setDiskFull(true)
      })
      .finally(() => {
        this.#flushing = undefined
      })
    return this.#flushing
  }

  /** Called after each batch of applied entries. If it returns a promise, the next batch waits for it. */
  endBatch(): Promise<void> | undefined {
    const flushing = this.#run()
    return this.segments.unwrittenBytes > this.options.unwrittenBytesMax
      ? flushing.then(() => this.#awaitDiskSpace())
      : undefined
  }

  close(): Promise<void> {
    this.#isClosed = true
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
      await this.#run()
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
