import { defineFeature, type StoreCore } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { ConditionalAppends } from './conditional-appends.js'
import { DcbEntry } from './dcb-entries.js'
import { DcbReads } from './dcb-reads.js'
import { DcbState, type DcbStateNeeds } from './dcb-state.js'
import { removeTables } from './index/table-files.js'
import type { TagIndexStats } from './index/tag-index.js'
import { TagCalls } from './tag-calls.js'
import { type SavedTagChanges, TagKey } from './tag-changes.js'
import type { DcbOptions } from './tag-limits.js'

/** The operations of the service DcbEventStore. */
export class DcbCalls {
  readonly appends: ConditionalAppends
  readonly reads: DcbReads
  readonly tags: TagCalls

  constructor(
    store: StoreCore,
    private readonly state: LiveState<DcbState>,
    options: DcbOptions
  ) {
    this.appends = new ConditionalAppends(store, state, options)
    this.reads = new DcbReads(store, state, options)
    this.tags = new TagCalls(store, state, options)
  }

  /**
   * Whether this node treats the context as a DCB context: false for a classic one, and while the index for its conversion is being built.
   * Nodes may disagree during a conversion. That is safe, because `apply` does not depend on it: for all members, the classic events end
   * where the first other one is stored.
   */
  get isActive(): boolean {
    return this.state.current.isActive
  }

  /** Throws AXONIQ-2311 unless `isActive`. */
  requireActive(): void {
    this.state.current.requireActive()
  }

  get indexStats(): TagIndexStats {
    return this.state.current.index.stats
  }

  /** How often the tags of stored events have been changed. */
  get tagChangeCount(): number {
    return this.state.current.changes.count
  }
}

/**
 * Events with tags, and appends on a condition (dynamic consistency boundary). It needs no feature version of its own: `_admin` creates a
 * DCB context only when all nodes know this feature.
 */
export const dcbFeature = defineFeature({
  name: 'dcb',
  entryKinds: DcbEntry,
  keyKinds: TagKey,
  async open(context, saved: SavedTagChanges | undefined, needs: DcbStateNeeds) {
    const state = new DcbState(context, saved, needs)
    if (context.options.dcb === true) await state.indexes.open()
    return state
  },
  serve: (store, state, needs: { readonly options: DcbOptions }) => new DcbCalls(store, state, needs.options),
  removeFiles: removeTables
})
