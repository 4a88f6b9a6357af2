import { type ApiServices, defineFeature } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { ConditionalAppends } from './conditional-appends.js'
import { DcbEntry } from './dcb-entries.js'
import { DcbReads } from './dcb-reads.js'
import { DcbState, type DcbStateDeps } from './dcb-state.js'
import { GENERATION_FEATURE_VERSION, Generations } from './generations.js'
import { removeTables } from './index/sstable-files.js'
import type { TagIndexStats } from './index/tag-index.js'
import { TagApi } from './tag-api.js'
import { cutTagChanges, type SavedTagChanges, TagKeyKind } from './tag-changes.js'
import { type DcbOptions, validateTaggedEvent } from './tag-limits.js'

/** Implements the RPCs of the DcbEventStore service. */
export class DcbApi {
  readonly appends: ConditionalAppends
  readonly generations: Generations
  readonly reads: DcbReads
  readonly tags: TagApi

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<DcbState>,
    private readonly options: DcbOptions
  ) {
    this.generations = new Generations(store, state)
    this.appends = new ConditionalAppends(store, state, options, this.generations)
    this.reads = new DcbReads(store, state, options)
    this.tags = new TagApi(store, state, options)
  }

  /**
   * Whether this node treats the context as a DCB context. It is false for a classic context, and remains false during a conversion until
   * the tag index is built. Nodes may therefore disagree. That is safe because `apply` does not use this flag: on every replica, the
   * classic events end at the first event stored in DCB form.
   */
  get isActive(): boolean {
    return this.state.current.isActive
  }

  /** Throws AXONIQ-2311 unless this is a DCB context (see `isActive`). */
  requireActive(): void {
    this.state.current.requireActive()
  }

  /** Throws unless this context would accept the `TaggedEvent` in an append. */
  validateEvent(tagged: Buffer): void {
    this.requireActive()
    validateTaggedEvent(tagged, this.options)
  }

  /** Whether some appends need offloaded events, and so fail while no node can supply them. */
  get needsOffloadedEvents(): boolean {
    return this.state.current.searchesOffloadedEvents || this.store.hasRefusedAppends
  }

  get indexStats(): TagIndexStats {
    return this.state.current.index.stats
  }
}

/**
 * Tagged events and conditional appends (Dynamic Consistency Boundary). Its kinds of entries need no feature version, because `_admin`
 * creates a DCB context only when all nodes support it.
 */
export const dcbFeature = defineFeature({
  name: 'dcb',
  entryKinds: DcbEntry,
  interceptedKinds: [DcbEntry.appendIf],
  keyKinds: TagKeyKind,
  featureVersion: GENERATION_FEATURE_VERSION,
  async open(context, saved: SavedTagChanges | undefined, deps: DcbStateDeps) {
    const state = new DcbState(context, saved, deps)
    if (context.options.dcb === true) await state.indexes.open()
    return state
  },
  cut: cutTagChanges,
  serve: (store, state, deps: { readonly options: DcbOptions }) => new DcbApi(store, state, deps.options),
  removeFiles: removeTables
})
