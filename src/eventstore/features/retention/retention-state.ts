import type { CommittedEntry } from '../../../consensus/index.js'
import { type EntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureState, StateServices } from '../../core/feature.js'
import { trailingNumberOf } from '../../core/state/key-values.js'
import { bucketForContext, decodeSortable, encodeSortable } from '../../core/state/keys.js'
import type { StateCut } from '../../core/state-cut.js'
import {
  type DeletionStep,
  decodeWatermark,
  RetentionEntry,
  type TimeWatermark
} from './retention-entries.js'
import { TOMBSTONE_KEY_KIND, Tombstones } from './tombstones.js'

/** The state store key kinds of the retention feature. */
export const RetentionKeyKind = {
  /** Suffix: token of a watermark that still covers undeleted events. Value: the watermark's time. */
  watermark: 0x72,
  tombstone: TOMBSTONE_KEY_KIND
} as const

/** The checkpoint value of the retention feature, stored as JSON. Tokens never decrease. The optional fields need feature version 4. */
export interface SavedRetention {
  /** The offload watermark: replicas may have offloaded or deleted events before this token, but none after it. */
  readonly expiredBefore: number
  /** Events before this token are deleted on all replicas. */
  readonly deletedBefore: number
  /** Token of the newest time watermark. */
  readonly markedBefore?: number
  /** The newest watermark that is a segment boundary on every replica. */
  readonly lastSeal?: TimeWatermark
  /** Number of tombstones written. A tag or name counts once per deletion entry in which it occurs. */
  readonly tombstonesWritten?: number
  /** Tombstones for events before this token were lost along with the state store. Those events may have had any name and tags. */
  readonly tombstonesLostBefore?: number
  /** Whether the context's `event.deleted-events` property is `ignore`. */
  readonly ignoresDeleted?: boolean
}

const UNUSED: SavedRetention = { expiredBefore: 0, deletedBefore: 0 }

/** Returns the checkpoint value for a context of which only the event files survive. `token` is the first token in those files. */
export function retentionAfterStateLoss(token: number): SavedRetention {
  return { expiredBefore: token, deletedBefore: token, tombstonesLostBefore: token }
}

/** Carries the tombstones, whose events all precede the cut, and the watermarks up to the cut. The copy has offloaded nothing. */
export async function cutRetention(
  cut: StateCut,
  saved?: SavedRetention
): Promise<SavedRetention | undefined> {
  if (saved === undefined) return undefined
  await cut.carry(RetentionKeyKind.tombstone)
  let markedBefore = saved.deletedBefore
  for await (const [key, value] of cut.items(RetentionKeyKind.watermark)) {
    if (trailingNumberOf(key) > cut.nextToken) break
    await cut.put(key, value)
    markedBefore = Math.max(markedBefore, trailingNumberOf(key))
  }
  const { lastSeal: _, ...rest } = saved
  return { ...rest, markedBefore, expiredBefore: saved.deletedBefore }
}

/** Tracks the age of events and the deleted range. A deletion takes effect when its entry is applied, without reading any event. */
export class RetentionState implements FeatureState<SavedRetention | undefined> {
  readonly tombstones: Tombstones
  /** Cache for `oldestWatermark`. Cleared whenever an entry is applied. */
  #oldestWatermark: Promise<TimeWatermark | undefined> | undefined

  constructor(
    readonly context: StateServices,
    private saved = UNUSED
  ) {
    this.tombstones = new Tombstones(context, this)
  }

  get expiredBefore(): number {
    return this.saved.expiredBefore
  }

  get deletedBefore(): number {
    return this.saved.deletedBefore
  }

  get markedBefore(): number {
    return this.saved.markedBefore ?? 0
  }

  get lastSeal(): TimeWatermark | undefined {
    return this.saved.lastSeal
  }

  get tombstonesWritten(): number {
    return this.saved.tombstonesWritten ?? 0
  }

  get tombstonesLostBefore(): number {
    return this.saved.tombstonesLostBefore ?? 0
  }

  get ignoresDeleted(): boolean {
    return this.saved.ignoresDeleted === true
  }

  /** Returns the oldest watermark that still covers undeleted events. */
  async oldestWatermark(): Promise<TimeWatermark | undefined> {
    const { segments, overlay } = this.context
    if (this.markedBefore <= segments.firstToken) return undefined
    this.#oldestWatermark ??= overlay
      .range(this.#watermarkBucket, { gte: encodeSortable(segments.firstToken + 1), limit: 1 })
      .then(
        ([item]) => item && { token: decodeSortable(item.suffix), atMs: decodeSortable(item.value) },
        (error: unknown) => {
          this.#oldestWatermark = undefined
          throw error
        }
      )
    return this.#oldestWatermark
  }

  prepare(): undefined {}

  apply({ kind }: EntryHeader, entry: CommittedEntry): unknown {
    const body = entryBody(entry.data)
    this.#oldestWatermark = undefined
    switch (kind) {
      case RetentionEntry.expireBefore:
        return this.#expireBefore(decodeSortable(body))
      case RetentionEntry.deleteBefore:
        return this.#deleteBefore(decodeSortable(body))
      case RetentionEntry.seal:
        return this.#seal()
      case RetentionEntry.watermark:
        return this.#recordWatermark(decodeWatermark(body))
      default:
        this.saved = { ...this.saved, ignoresDeleted: body[0] === 1 }
        return undefined
    }
  }

  /** Deletes the events before `to`, and stores their tombstones. Call it during `apply`. */
  delete({ to, tombstones }: DeletionStep): void {
    this.#oldestWatermark = undefined
    let { tombstonesWritten } = this
    for (const tombstone of tombstones) {
      this.tombstones.put(tombstone)
      tombstonesWritten++
    }
    this.saved = { ...this.saved, tombstonesWritten }
    this.context.overlay.delete(this.#watermarkBucket, encodeSortable(to))
    // `apply` can no longer check append conditions against these events. If the leader's check did not cover them, the leader has to check
    // again, using the tombstones.
    this.#expireBefore(to)
    this.#deleteBefore(to)
  }

  save(): SavedRetention | undefined {
    return this.saved === UNUSED ? undefined : this.saved
  }

  get #watermarkBucket(): Buffer {
    return bucketForContext(RetentionKeyKind.watermark, this.context.keySpace)
  }

  #seal(): number {
    const { activeSegment, nextToken } = this.context.segments
    if (nextToken > activeSegment) this.context.sealSegment()
    return nextToken
  }

  #recordWatermark({ mark, isSeal }: ReturnType<typeof decodeWatermark>): void {
    if (mark.token < this.markedBefore) return
    if (mark.token > Math.max(this.markedBefore, this.saved.deletedBefore))
      this.context.overlay.put(this.#watermarkBucket, encodeSortable(mark.token), encodeSortable(mark.atMs))
    this.saved = { ...this.saved, markedBefore: mark.token, ...(isSeal && { lastSeal: mark }) }
  }

  #expireBefore(token: number): void {
    this.saved = { ...this.saved, expiredBefore: Math.max(this.saved.expiredBefore, token) }
  }

  #deleteBefore(token: number): void {
    if (token <= this.saved.deletedBefore) return
    this.saved = { ...this.saved, deletedBefore: token }
    this.context.deleteEventsBefore(token)
  }
}
