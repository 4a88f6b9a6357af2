import type { JournalOptions } from './journal-options.js'
import type { JournalRecord } from './record-format.js'

/** The records of one append call, with the callbacks that settle its promise. */
export class PendingBatch {
  readonly bytes: number
  readonly entries: number

  constructor(
    readonly records: readonly JournalRecord[],
    readonly resolve: () => void,
    readonly reject: (error: unknown) => void
  ) {
    let bytes = 0
    let entries = 0
    for (const record of records) {
      bytes += record.bytes
      entries += record.entries.length
    }
    this.bytes = bytes
    this.entries = entries
  }
}

const WRITE_ENTRIES_MAX = 4096

/** A FIFO queue of batches waiting for group commit. A batch counts toward the size limit until it is settled. */
export class AppendQueue {
  #waiting: PendingBatch[] = []
  #bytes = 0

  constructor(private readonly limits: Pick<JournalOptions, 'queueBytesMax' | 'batchBytesMax'>) {}

  /** Total size of the batches that are queued or being written. */
  get bytes(): number {
    return this.#bytes
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0
  }

  /** Returns whether a batch of this size can be queued. An oversized batch is accepted if no other batch is queued or being written. */
  hasCapacity(bytes: number): boolean {
    return this.#bytes === 0 || this.#bytes + bytes <= this.limits.queueBytesMax
  }

  add(batch: PendingBatch): void {
    this.#waiting.push(batch)
    this.#bytes += batch.bytes
  }

  /** Dequeues the batches for the next write: as many as the write limits allow, but at least one. */
  take(): PendingBatch[] {
    let bytes = 0
    let entries = 0
    let count = 0
    for (const batch of this.#waiting) {
      bytes += batch.bytes
      entries += batch.entries
      if (count > 0 && (bytes > this.limits.batchBytesMax || entries > WRITE_ENTRIES_MAX)) break
      count++
    }
    return this.#waiting.splice(0, count)
  }

  /** Stops counting a settled batch toward the size limit. */
  release(batch: PendingBatch): void {
    this.#bytes -= batch.bytes
  }
}
