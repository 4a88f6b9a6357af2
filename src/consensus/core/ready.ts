import type { Message } from './message.js'
import type { Entry, HardState, ReadState, SnapshotMeta, SoftState } from './types.js'

/** The work that has accumulated for the driver since the previous `Ready`. */
export interface Ready {
  /** `soft` and `hard` are undefined if they have not changed. */
  readonly soft: SoftState | undefined
  readonly hard: HardState | undefined
  readonly reads: readonly ReadState[]
  readonly entries: readonly Entry[]
  readonly snapshot: SnapshotMeta | undefined
  readonly committed: readonly Entry[]
  /** Messages to send to other nodes, in order. */
  readonly messages: readonly Message[]
  /**
   * With asynchronous storage writes: a request to store the entries, the snapshot and any changed hard state in a single write. Writes
   * must not be reordered. After the fsync, the driver delivers `responses` in order.
   */
  readonly append: Message | undefined
  /** With asynchronous storage writes: the entries to apply, in order. The driver then passes the response to `step`. */
  readonly apply: Message | undefined
  /** Whether the write must be fsynced. If false, it may be deferred. */
  readonly mustSync: boolean
}
