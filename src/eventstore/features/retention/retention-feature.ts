import assert from 'node:assert'
import { isTagged } from '../../core/append/stored-event.js'
import { encodeEntry } from '../../core/entry.js'
import { type ApiServices, defineFeature } from '../../core/feature.js'
import { type TimeSlicer, WorkCost } from '../../core/pacing/time-slicer.js'
import { encodeSortable } from '../../core/state/keys.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { FeatureCheckpoints } from '../../core/state-schema.js'
import { eventTerms, type Term } from '../../core/tags/terms.js'
import {
  DELETION_FEATURE_VERSION,
  type DeletionStep,
  encodeDeletion,
  encodeWatermark,
  RetentionEntry,
  type TimeWatermark
} from './retention-entries.js'
import {
  cutRetention,
  RetentionKeyKind,
  RetentionState,
  type RetentionStateDeps,
  retentionAfterStateLoss,
  type SavedRetention
} from './retention-state.js'
import { createTombstone, type Tombstone } from './tombstones.js'

const NAME = 'retention'

/** A live view of a context's retention state. It follows the log until a state transfer replaces the state. */
export type RetentionProgress = Pick<
  RetentionState,
  'expiredBefore' | 'markedBefore' | 'lastSeal' | 'tombstonesWritten' | 'ignoresDeleted' | 'oldestWatermark'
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
    await this.#propose(RetentionEntry.expireBefore, encodeSortable(token))
  }

  /** Seals the active segment on every replica, unless it is empty. Returns a token that is a segment boundary on all replicas. */
  async sealSegment(): Promise<number> {
    return (await this.#propose(RetentionEntry.seal, Buffer.alloc(0))) as number
  }

  /**
   * Records a time watermark. The caller must read the clocks only after all events before the watermark's token have been stored. Set
   * `isSeal` if the token came from `sealSegment`.
   */
  async recordWatermark(watermark: TimeWatermark, isSeal: boolean): Promise<void> {
    await this.#propose(RetentionEntry.watermark, encodeWatermark(watermark, isSeal))
  }

  /** Prepares one bounded step of deleting the events before this token. Changes nothing. Rejects if the events cannot be read. */
  prepareDeletion(before: number): Promise<DeletionStep> {
    const { streamsEnded } = this.store
    const caller = {
      get cancelled() {
        return streamsEnded.aborted
      }
    }
    return this.state.read(state => prepareDeletion(state, before, this.store.createTimeSlicer(caller)))
  }

  /** Permanently deletes events on all replicas. Returns false, and deletes nothing, if the events changed after `prepareDeletion`. */
  async delete(deletion: DeletionStep): Promise<boolean> {
    return (await this.#propose(RetentionEntry.delete, encodeDeletion(deletion))) === true
  }

  /** Sets whether reads and conditions treat deleted events as if they had never existed. If so, deletions leave no tombstones. */
  async ignoreDeleted(ignores: boolean): Promise<void> {
    await this.#propose(RetentionEntry.ignoreDeleted, Buffer.of(Number(ignores)))
  }

  async #propose(kind: number, body: Buffer): Promise<unknown> {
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
  open: (context, saved: SavedRetention | undefined, deps: RetentionStateDeps) =>
    new RetentionState(context, saved, deps),
  cut: cutRetention,
  serve: (store, state) => new RetentionApi(store, state),
  firstToken: saved => saved?.deletedBefore ?? 0,
  recoverDeleted: retentionAfterStateLoss
})

/** Returns the first undeleted token of a checkpoint or manifest. Intended for tools that run without an event store. */
export function firstTokenOfCheckpoint(saved: FeatureCheckpoints | undefined): number {
  return (saved?.[NAME] as SavedRetention | undefined)?.deletedBefore ?? 0
}

/** Limits on the events that one log entry deletes. A tombstone is typically 25 bytes long, and at most 422. */
const TOMBSTONES_MAX = 2048
const EVENT_BYTES_MAX = 16 * 1024 * 1024
const EVENTS_PER_READ = 128
const BYTES_PER_READ = 512 * 1024

/**
 * Prepares the next step in deleting the events before a token. Reads the oldest remaining events and derives their tombstones. Classic
 * contexts get tombstones too, because they may be converted later. Rejects if an event cannot be read.
 */
async function prepareDeletion(
  state: RetentionState,
  before: number,
  slicer: TimeSlicer
): Promise<DeletionStep> {
  const { segments } = state.context
  const { dcb, transformations } = state.deps
  const from = segments.firstToken
  assert(before <= segments.nextToken, 'only stored events can be deleted')
  const seen = { from, tagChanges: dcb.changes.count, transformations: transformations.effectiveCount }
  if (state.ignoresDeleted) return { ...seen, to: before, tombstones: [] }
  const last = new Map<Term, readonly [token: number, typeTag: Term | undefined]>()
  const cursor = segments.cursor(from)
  let to = from
  let bytes = 0
  const hasCapacity = () => to < before && last.size < TOMBSTONES_MAX && bytes < EVENT_BYTES_MAX
  const tombstones: Tombstone[] = []
  try {
    while (hasCapacity()) {
      const { events } = await cursor.next(Math.min(before - to, EVENTS_PER_READ), BYTES_PER_READ)
      for (const event of events) {
        if (!hasCapacity()) break
        const stored = eventTerms(event)
        const [name, typeTag, aggregateTag] = stored
        const changed = to < dcb.changes.unchangedFrom ? await dcb.changes.current(to) : undefined
        for (const term of changed === undefined ? stored : [name!, ...changed.tags.keys()])
          last.set(term, [to, term === aggregateTag && !isTagged(event) ? typeTag : undefined])
        to++
        bytes += event.length
        if (slicer.spend(WorkCost.event + stored.length * WorkCost.term)) await slicer.pause()
      }
    }
    for (const [term, found] of last) {
      tombstones.push(createTombstone(term, ...found))
      if (slicer.spend(WorkCost.block)) await slicer.pause()
    }
  } finally {
    slicer.release()
  }
  return { ...seen, to, tombstones }
}
