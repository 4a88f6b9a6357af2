import { type Clock, type Logger, sleep } from '../../../kernel/index.js'
import { type EventSegments, StorageFullError } from '../../../storage/index.js'

export interface SegmentFlushOptions {
  readonly name: string
  readonly directory: string
  /** Applied but unwritten bytes above which a round waits for the disk. */
  readonly unwrittenBytesMax: number
  readonly clock: Clock
  readonly log: Logger
}

const FULL_DISK_RETRY_MS = 500

/** Writes applied transactions to the segment files, and delays further entries while the disk is too slow. */
export class SegmentFlush {
  #flushing: Promise<void> | undefined
  #isDiskFull = false
  #isClosed = false

  constructor(
    private readonly segments: EventSegments,
    private readonly options: SegmentFlushOptions
  ) {}

  /** The disk is full and more than `unwrittenBytesMax` is unwritten: a leader must refuse appends. */
  get isBehind(): boolean {
    return this.#isDiskFull && this.#unwrittenBytes > this.options.unwrittenBytesMax
  }

  get #unwrittenBytes(): number {
    return this.segments.unwrittenBytes
  }

  /** A full disk is no error: the journal has the events, and the next call writes them. The segments report I/O errors themselves. */
  run(): Promise<void> {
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

  /** Called after each round of applied entries. When it returns a promise, the next round waits for it. */
  endRound(): Promise<void> | undefined {
    const flushing = this.run()
    return this.#unwrittenBytes > this.options.unwrittenBytesMax
      ? flushing.then(() => this.#untilRoom())
      : undefined
  }

  close(): Promise<void> {
    this.#isClosed = true
    return this.segments.close()
  }

  /**
   * Only a leader refuses appends when its disk is full. A follower still receives entries, so it stops applying them when twice the
   * bound is unwritten; the rest stays in the journal.
   */
  async #untilRoom(): Promise<void> {
    const { clock, unwrittenBytesMax } = this.options
    const mayGetRoom = () => this.#isDiskFull && !this.#isClosed && this.segments.failure === undefined
    while (mayGetRoom() && this.#unwrittenBytes > 2 * unwrittenBytesMax) {
      await sleep(clock, FULL_DISK_RETRY_MS)
      await this.run()
    }
    // The context is about to be closed. Until then, or until its log is replayed, memory must not fill up.
    if (this.segments.failure !== undefined) throw this.segments.failure
  }

  #setDiskFull(isFull: boolean): void {
    if (this.#isDiskFull === isFull) return
    this.#isDiskFull = isFull
    const { name: context, directory, log } = this.options
    if (isFull) log.error({ context, directory }, 'event segments cannot be written: the disk is full')
    else log.info({ context, directory }, 'event segments can be written again')
  }
}
