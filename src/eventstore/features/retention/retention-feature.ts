import { encodeEntry } from '../../core/entry.js'
import { type ApiServices, defineFeature } from '../../core/feature.js'
import { encodeSortable } from '../../core/state/keys.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { FeatureCheckpoints } from '../../core/state-schema.js'
import {
  DELETION_FEATURE_VERSION,
  encodeWatermark,
  RetentionEntry,
  type TimeWatermark
} from './retention-entries.js'
import {
  cutRetention,
  RetentionKeyKind,
  RetentionState,
  retentionAfterStateLoss,
  type SavedRetention
} from './retention-state.js'

const NAME = 'retention'

/** A live view of a context's retention state. It follows the log until a state transfer replaces the state. */
export type RetentionProgress = Pick<
  RetentionState,
  'expiredBefore' | 'markedBefore' | 'lastSeal' | 'ignoresDeleted' | 'oldestWatermark'
>

/**
 * Proposes the replicated steps of retention; `src/cluster/tiering` decides when to take them. A step is rejected while any member runs a
 * release that does not support it.
 */
export class RetentionApi {
  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<RetentionState>
  ) {}

  get progress(): RetentionProgress {
    return this.state.current
  }

  /** Whether all members support every retention step. */
  get isSupported(): boolean {
    return this.store.featureVersion >= DELETION_FEATURE_VERSION
  }

  /** Allows primaries to offload the segments before this token once the secondaries have them. */
  async expireBefore(token: number): Promise<void> {
    await this.propose(RetentionEntry.expireBefore, encodeSortable(token))
  }

  /** Seals the active segment on every replica, unless it is empty. Returns a token that is a segment boundary on all replicas. */
  async sealSegment(): Promise<number> {
    return (await this.propose(RetentionEntry.seal, Buffer.alloc(0))) as number
  }

  /**
   * Records a time watermark. The caller must read the clocks only after all events before the watermark's token have been stored. Set
   * `isSeal` if the token came from `sealSegment`.
   */
  async recordWatermark(watermark: TimeWatermark, isSeal: boolean): Promise<void> {
    await this.propose(RetentionEntry.watermark, encodeWatermark(watermark, isSeal))
  }

  /** Sets whether reads and conditions treat deleted events as if they had never existed. If so, deletions leave no tombstones. */
  async ignoreDeleted(ignores: boolean): Promise<void> {
    await this.propose(RetentionEntry.ignoreDeleted, Buffer.of(Number(ignores)))
  }

  /** Proposes an entry of this feature, or of the deletion feature. */
  async propose(kind: number, body: Buffer): Promise<unknown> {
    const { options } = this.store
    if (kind !== RetentionEntry.expireBefore && !this.isSupported)
      throw new Error(
        'Old events are being retained because not all members have confirmed that their version supports retention. Upgrade and start all members'
      )
    // Bypass `store.propose`, which rejects entries when the disk is nearly full. That is when retention is needed most.
    return options.sequencer.propose(options.group, encodeEntry(this.store.header(kind), body))
  }
}

/** Tracks the age of events, which events may be offloaded, and which events have been deleted (ADR 29). */
export const retentionFeature = defineFeature({
  name: NAME,
  entryKinds: RetentionEntry,
  keyKinds: RetentionKeyKind,
  featureVersion: DELETION_FEATURE_VERSION,
  open: (context, saved: SavedRetention | undefined) => new RetentionState(context, saved),
  cut: cutRetention,
  serve: (store, state) => new RetentionApi(store, state),
  firstToken: saved => saved?.deletedBefore ?? 0,
  recoverDeleted: retentionAfterStateLoss
})

/** Returns the first undeleted token of a checkpoint or manifest. Intended for tools that run without an event store. */
export function firstTokenOfCheckpoint(saved: FeatureCheckpoints | undefined): number {
  return (saved?.[NAME] as SavedRetention | undefined)?.deletedBefore ?? 0
}
