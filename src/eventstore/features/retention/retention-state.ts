import type { CommittedEntry } from '../../../consensus/index.js'
import { type EntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureState, MemberServices, StateCore } from '../../core/feature.js'
import { contextBucket, decodeOrdered, encodeOrdered } from '../../core/state/keys.js'
import type { Term } from '../../core/tags/terms.js'
import {
  type Deletion,
  decodeDeletion,
  decodeTimeMark,
  RetentionEntry,
  type TimeMark
} from './retention-entries.js'
import { TOMBSTONE_KEY_KIND, Tombstones } from './tombstones.js'

export const RetentionKey = {
  /** suffix: token of a `TimeMark` whose events are not all deleted; value: its time */
  timeMark: 0x72,
  tombstone: TOMBSTONE_KEY_KIND
} as const

/** All tokens only rise. The optional fields are absent until feature version 4. */
export interface SavedRetention {
  /** A member may have offloaded or deleted events before this token, and no later ones. */
  readonly expiredBefore: number
  /** Events before this token are deleted on all members. */
  readonly deletedBefore: number
  /** Token of the newest time mark. */
  readonly markedBefore?: number
  /** The newest time mark at which a segment begins on every replica. */
  readonly lastSeal?: TimeMark
  /** Counts a tag or name once for each entry that has a tombstone for it. */
  readonly tombstonesWritten?: number
  /** The tombstones of the events before this token were lost with an earlier state. These events may have had any tag and name. */
  readonly tombstonesLostBefore?: number
  /** The context's `event.deleted-events` is `ignore`. */
  readonly ignoresDeleted?: boolean
}

const UNUSED: SavedRetention = { expiredBefore: 0, deletedBefore: 0 }
/** Tombstones take several times their size in the log while they wait for a checkpoint, so they ask for one at this size. */
const OVERLAY_BYTES_MAX = 16 * 1024 * 1024

/** The saved value of a context of which nothing is left but event files, which begin with this token. */
export function deletedWithoutTrace(token: number): SavedRetention {
  return { expiredBefore: token, deletedBefore: token, tombstonesLostBefore: token }
}

/** A tombstone records the name and the tags of an event, and these two features can change them. */
export interface RetentionStateNeeds {
  readonly transformations: { readonly effective: number }
  readonly dcb: {
    readonly changes: {
      readonly count: number
      readonly unchangedFrom: number
      tokenOf(change: number): Promise<number>
      current(token: number): Promise<{ readonly tags: ReadonlyMap<Term, unknown> } | undefined>
    }
  }
}

/** How old events are, and which are deleted. A deletion takes effect at its entry, and `apply` reads no event for it. */
export class RetentionState implements FeatureState<SavedRetention | undefined> {
  readonly tombstones: Tombstones
  /** Forgotten whenever an entry is applied. */
  #oldestMark: Promise<TimeMark | undefined> | undefined
  /** What `prepare` has found for the next entry: an event that it deletes got other tags after the leader had read it. */
  #wasRetagged = false
  #services: MemberServices | undefined

  constructor(
    readonly context: Pick<
      StateCore,
      'options' | 'segments' | 'overlay' | 'keySpace' | 'sealSegment' | 'deleteEventsBefore'
    >,
    private saved = UNUSED,
    readonly needs: RetentionStateNeeds
  ) {
    this.tombstones = new Tombstones(context, this)
  }

  get expiredBefore(): number {
    return this.saved.expiredBefore
  }

  get markedBefore(): number {
    return this.saved.markedBefore ?? 0
  }

  get lastSeal(): TimeMark | undefined {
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

  /** The first time mark with events that are not deleted. */
  async oldestMark(): Promise<TimeMark | undefined> {
    const { segments, overlay } = this.context
    if (this.markedBefore <= segments.firstToken) return undefined
    this.#oldestMark ??= overlay
      .range(this.#marks, { gte: encodeOrdered(segments.firstToken + 1), limit: 1 })
      .then(
        ([item]) => item && { token: decodeOrdered(item.suffix), atMs: decodeOrdered(item.value) },
        (error: unknown) => {
          this.#oldestMark = undefined
          throw error
        }
      )
    return this.#oldestMark
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    return kind === RetentionEntry.delete ? this.#findRetagged(decodeDeletion(entryBody(data))) : undefined
  }

  apply({ kind }: EntryHeader, entry: CommittedEntry): unknown {
    const body = entryBody(entry.data)
    this.#oldestMark = undefined
    switch (kind) {
      case RetentionEntry.expireBefore:
        return this.#expireBefore(decodeOrdered(body))
      case RetentionEntry.deleteBefore:
        return this.#deleteBefore(decodeOrdered(body))
      case RetentionEntry.seal:
        return this.#seal()
      case RetentionEntry.timeMark:
        return this.#mark(decodeTimeMark(body))
      case RetentionEntry.delete:
        return this.#delete(decodeDeletion(body))
      default:
        this.saved = { ...this.saved, ignoresDeleted: body[0] === 1 }
        return undefined
    }
  }

  save(): SavedRetention | undefined {
    return this.saved === UNUSED ? undefined : this.saved
  }

  beginWork(services: MemberServices): void {
    this.#services = services
  }

  async close(): Promise<void> {
    this.#services = undefined
  }

  get #marks(): Buffer {
    return contextBucket(RetentionKey.timeMark, this.context.keySpace)
  }

  #seal(): number {
    const { activeSegment, nextToken } = this.context.segments
    if (nextToken > activeSegment) this.context.sealSegment()
    return nextToken
  }

  #mark({ mark, isSeal }: ReturnType<typeof decodeTimeMark>): void {
    if (mark.token < this.markedBefore) return
    if (mark.token > Math.max(this.markedBefore, this.saved.deletedBefore))
      this.context.overlay.put(this.#marks, encodeOrdered(mark.token), encodeOrdered(mark.atMs))
    this.saved = { ...this.saved, markedBefore: mark.token, ...(isSeal && { lastSeal: mark }) }
  }

  async #findRetagged({ from, to, tagChanges }: Deletion): Promise<void> {
    const { changes } = this.needs.dcb
    this.#wasRetagged = false
    if (from >= changes.unchangedFrom) return
    for (let change = tagChanges; change < changes.count && !this.#wasRetagged; change++) {
      const token = await changes.tokenOf(change)
      this.#wasRetagged = from <= token && token < to
    }
  }

  /** False: the events have changed since the leader derived the tombstones, and nothing is deleted. */
  #delete({ from, to, transformations, tombstones }: Deletion): boolean {
    const { segments, overlay } = this.context
    const isCurrent = !this.#wasRetagged && transformations === this.needs.transformations.effective
    if (!isCurrent || from !== segments.firstToken || to <= from) return false
    let { tombstonesWritten } = this
    for (const tombstone of tombstones) {
      this.tombstones.put(tombstone)
      tombstonesWritten++
    }
    this.saved = { ...this.saved, tombstonesWritten }
    overlay.delete(this.#marks, encodeOrdered(to))
    // A condition that was checked only up to one of these events now goes back to the leader, which consults the tombstones.
    this.#expireBefore(to)
    this.#deleteBefore(to)
    if (overlay.bytes > OVERLAY_BYTES_MAX) this.#checkpointSoon()
    return true
  }

  #expireBefore(token: number): void {
    this.saved = { ...this.saved, expiredBefore: Math.max(this.saved.expiredBefore, token) }
  }

  #deleteBefore(token: number): void {
    if (token <= this.saved.deletedBefore) return
    this.saved = { ...this.saved, deletedBefore: token }
    this.context.deleteEventsBefore(token)
  }

  #checkpointSoon(): void {
    const { clock, onFatal } = this.context.options
    clock.after(0, () => void this.#services?.checkpointer.run().catch(onFatal))
  }
}
