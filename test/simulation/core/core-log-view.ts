import type { LogView } from '../../../src/consensus/core/log-view.js'
import {
  type Entry,
  type Index,
  limitSize,
  type SnapshotMeta,
  type Term
} from '../../../src/consensus/core/types.js'
import type { Checkpoint, CoreDisk } from './core-disk.js'

export interface CoreLogViewOptions {
  readonly disk: CoreDisk
  /** Returns true if the entries starting at this index are not in memory. In that case it starts loading them. */
  mustLoad(from: Index): boolean
  /** Returns the snapshot to send to a peer, or undefined if none is available for that peer yet. */
  offer(peer: number): Checkpoint | undefined
}

/** The core's synchronous view of the log. It simulates cache misses for entries that are only on disk. */
export class CoreLogView implements LogView {
  constructor(private readonly options: CoreLogViewOptions) {}

  firstIndex(): Index {
    return this.options.disk.firstIndex
  }

  lastIndex(): Index {
    return this.options.disk.lastIndex
  }

  term(index: Index): Term | undefined {
    return this.options.disk.term(index)
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] | undefined {
    if (this.options.mustLoad(from)) return undefined
    return limitSize(this.options.disk.entries(from, to), bytesMax)
  }

  snapshot(peer: number): SnapshotMeta | undefined {
    const checkpoint = this.options.offer(peer)
    if (checkpoint === undefined) return undefined
    const { index, term, conf } = checkpoint
    return { index, term, conf }
  }
}
