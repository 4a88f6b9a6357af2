import type { Index } from '../../../src/consensus/core/types.js'
import type { LogStorage } from '../../../src/storage/index.js'
import type { SeededRandom } from '../../../src/storage/testing.js'
import type { DurableLog } from '../invariants/durable-log.js'

/** The persistent storage of a simulated process. */
export interface ProcessDisk {
  /** Whether an operation has failed since the last start, in which case the process must exit. */
  readonly hasFailed: boolean
  /** Returns the log for the current incarnation of the process. */
  attachLog(): LogStorage
  /** Returns the log as it would be recovered if the power failed now. */
  logOf(group: number): DurableLog
  /** Returns the last index covered by a durable checkpoint of the group. */
  coveredIndex(group: number): Index
  crash(): void
  /** Makes the next operation of this kind fail. */
  failNext(operation: 'read' | 'write' | 'sync'): void
  /** Makes the disk full for this duration. */
  fillUp(duration: number): void
  /** Corrupts the disk of a stopped process. Returns false if it found no spot where corruption is distinguishable from a torn write. */
  corrupt(random: SeededRandom): boolean
}
