import type { Clock, Logger } from '../../kernel/index.js'
import type { FileSystem } from '../file-system.js'
import type { QuickSyncOptions } from './sync-policy.js'

export interface JournalOptions {
  readonly fs: FileSystem
  readonly directory: string
  readonly log: Logger
  /** Default: the system clock. */
  readonly clock?: Clock
  /** myelin.journal.segment-size */
  readonly fileBytes: number
  /** myelin.journal.batch-bytes-max */
  readonly batchBytesMax: number
  /** myelin.journal.queue-bytes-max */
  readonly queueBytesMax: number
  /** myelin.journal.reserve-size */
  readonly reserveBytes: number
  /** Bytes of the newest writes that are kept in memory for readers. Default 16 MiB. */
  readonly tailBytesMax?: number
  /** Bytes of zeros that are written ahead in a file that was not prepared. Default 256 KiB. */
  readonly fillBytes?: number
  /** Syncs small writes in the event loop as long as the disk is fast. When absent, a helper thread does every sync. */
  readonly quickSync?: QuickSyncOptions
  /** Draws the identity of a new journal, a number from 1 to 2^32 - 1. Absent when no other node relies on what this one holds. */
  readonly newIdentity?: () => number
  /** Called once when a write or sync has failed: what the files hold is uncertain, so the process must end. */
  readonly onFatal: (error: unknown) => void
}
