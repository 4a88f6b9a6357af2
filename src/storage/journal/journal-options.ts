import type { Clock, Logger } from '../../kernel/index.js'
import type { FileSystem } from '../file-system.js'
import type { InlineSyncOptions } from './sync-policy.js'

export interface JournalOptions {
  readonly fs: FileSystem
  readonly directory: string
  readonly log: Logger
  /** Default: the system clock. */
  readonly clock?: Clock
  /** Size of a journal file (`myelin.journal.segment-size`). */
  readonly fileBytes: number
  /** Maximum size of one group commit (`myelin.journal.batch-bytes-max`). */
  readonly batchBytesMax: number
  /** Maximum size of the append queue (`myelin.journal.queue-bytes-max`). */
  readonly queueBytesMax: number
  /** Disk space set aside for finishing in-flight work when the disk is full (`myelin.journal.reserve-size`). */
  readonly reserveBytes: number
  /** Size of the in-memory buffer that serves reads of the most recent writes. Default: 4 MiB. */
  readonly tailBytesMax?: number
  /** If a file was not preallocated, it is zero-filled this many bytes ahead of the writes. Default: 256 KiB. */
  readonly fillBytes?: number
  /** Enables fsyncing small writes on the event loop while the disk is fast. If omitted, every fsync runs in the thread pool. */
  readonly quickSync?: InlineSyncOptions
  /** Generates the identity of a new journal, from 1 to 2^32 - 1. Omit it if no other node depends on this node's log. */
  readonly newIdentity?: () => number
  /** Called once if a write or fsync fails. The content of the files is then unknown, so the process must exit. */
  readonly onFatal: (error: unknown) => void
}
