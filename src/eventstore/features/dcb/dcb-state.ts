import assert from 'node:assert'
import type { CommittedEntry } from '../../../consensus/index.js'
import type { BeforeRead, EventSegments, RecordLocation, TransactionRecord } from '../../../storage/index.js'
import { GrpcStatus, ServerError } from '../../../wire/index.js'
import { scanFrames } from '../../core/append/transaction-scan.js'
import type { EntryHeader } from '../../core/entry.js'
import type { AppendResult, FeatureState, StateCore } from '../../core/feature.js'
import { Cost, Pace } from '../../core/read/pace.js'
import type { ContextCheckpoint } from '../../core/state-schema.js'
import {
  type Checked,
  type Criteria,
  type DeletedEvents,
  matches,
  readSelection,
  type Selection
} from '../../core/tags/criteria.js'
import { DcbEntry, decodeAppendIf, decodeTagChange, eventsOfAppendIf } from './dcb-entries.js'
import { decodeEventTags, type EventTags } from './event-tags.js'
import { type AppliedTransformations, IndexVersions } from './index/index-versions.js'
import type { TagIndex } from './index/tag-index.js'
import { type SavedTagChanges, TagChanges } from './tag-changes.js'
import { keysWithValue } from './tag-keys.js'
import { type Searched, TagSearch } from './tag-search.js'

/** The answer to an append whose condition is not met: the token of an event that breaks it. */
export interface Conflict {
  readonly conflict: number
  /** The event was not compared: it came or got other tags after the leader's check, and may have been transformed or has expired. */
  readonly isUnchecked?: true
}

export interface DcbStateNeeds {
  readonly aggregates: { readonly classicEnd: number | undefined }
  readonly transformations: AppliedTransformations
  readonly retention: { readonly expiredBefore: number; readonly tombstones: DeletedEvents }
}

/** A context that is being converted stays classic while its index of tags lacks more events: every call would have to read them all. */
const UNINDEXED_EVENTS_MAX = 10_000

/** Decides conditional appends, and changes tags. The verdict depends on events and tags alone, never on the state of the index. */
export class DcbState implements FeatureState<SavedTagChanges | undefined>, Searched {
  readonly segments: EventSegments
  readonly indexes: IndexVersions
  readonly changes: TagChanges
  /** Conditions of the entries that this node is proposing, so that `prepare` need not read them again. */
  readonly proposed = new Map<Buffer, Selection>()
  /** What `prepare` has found for the next entry. Nothing changes between the two calls. */
  #prepared: { readonly refusal?: Conflict; readonly tags?: EventTags | undefined } | undefined
  readonly #life = { cancelled: false }

  constructor(
    readonly context: Pick<
      StateCore,
      'options' | 'segments' | 'overlay' | 'keySpace' | 'storeEvents' | 'tokenAt'
    >,
    saved: SavedTagChanges | undefined,
    private readonly needs: DcbStateNeeds
  ) {
    this.segments = context.segments
    this.indexes = new IndexVersions(context, needs.transformations)
    this.changes = new TagChanges(context.overlay, context.keySpace, saved)
  }

  get index(): TagIndex {
    return this.indexes.current
  }

  get transformedBefore(): number {
    return this.needs.transformations.transformedBefore
  }

  get tombstones(): DeletedEvents {
    return this.needs.retention.tombstones
  }

  /** See `DcbCalls.isActive`. */
  get isActive(): boolean {
    if (this.needs.aggregates.classicEnd !== undefined) return true
    return this.context.options.dcb === true && this.index.stats.unindexedEvents <= UNINDEXED_EVENTS_MAX
  }

  /** Rejects a DCB call on a classic context. A newcomer with Axon Framework 5 sees this error first, so it explains what to do. */
  requireActive(): void {
    if (this.isActive) return
    const { name, dcb } = this.context.options
    const message = dcb
      ? `Context ${name} is becoming a DCB context, and this node has ${this.index.stats.unindexedEvents} events left to index (myelin.dcb.index.behind): try again later`
      : `Context ${name} stores events by aggregate, but this call needs a DCB context, as Axon Framework 5 does. Turn it into one with "myelin convert-context -c ${name}". Or create one with "myelin register-context -c NAME --dcb" and connect to it, or start a new server with axoniq.axonserver.standalone-dcb=true`
    // With this status, clients try again slowly.
    throw new ServerError('AXONIQ-2311', message, { status: GrpcStatus.FAILED_PRECONDITION })
  }

  search(criteria: Criteria, pace: Pace): TagSearch {
    return new TagSearch(this, criteria, pace)
  }

  /** See `keysWithValue` in `tag-keys.ts`. */
  keysWithValue(value: Buffer, range: { from: number; to: number; pace: Pace }): Promise<Buffer[]> {
    return keysWithValue(this, value, range)
  }

  /** How far a check that begins now will have looked. */
  get now(): Checked {
    return { head: this.segments.nextToken, tagChanges: this.changes.count }
  }

  /** True when memory shows at once that nothing after `checked` breaks the condition. False: only `findConflict` can tell. */
  isSurelyMet(condition: Selection, checked: Checked): boolean {
    const { count, unchangedFrom } = this.changes
    if (checked.tagChanges < count && condition.from < unchangedFrom) return false
    const from = Math.max(condition.from, checked.head)
    return (
      from >= this.segments.nextToken ||
      (from >= unchangedFrom && this.index.rulesOut(condition.criteria, from))
    )
  }

  /** Looks at what happened between `checked` and now: new events, and older ones whose tags changed. Returns the token of a match. */
  async findConflict(
    { from, criteria }: Selection,
    checked: Checked,
    pace: Pace
  ): Promise<number | undefined> {
    const { head, tagChanges } = this.now
    // The changed tags of an event outlive its deletion.
    const oldest = this.tombstones.areInForce ? 0 : this.segments.firstToken
    try {
      for (let change = checked.tagChanges; change < tagChanges; change++) {
        const token = await this.changes.tokenOf(change)
        const now = token >= Math.max(from, oldest) ? await this.changes.current(token) : undefined
        if (now !== undefined && this.#mayMatch(criteria, token, now)) return token
        if (pace.spend(Cost.key)) await pace.pause()
      }
    } finally {
      pace.release()
    }
    const { segments, index, changes, transformedBefore } = this
    // Events that came after a check were also changed after it, so the loop above has seen all tags that they gained.
    const searched = { segments, index, changes, transformedBefore, skipsGained: checked.head > 0 }
    return new TagSearch(searched, criteria, pace).first(Math.max(from, checked.head), head)
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    if (kind === DcbEntry.appendIf) return this.#prepareAppend(data)
    return this.changes.current(decodeTagChange(data).token).then(tags => {
      this.#prepared = { tags }
    })
  }

  apply({ kind, storedAtMs }: EntryHeader, entry: CommittedEntry): unknown {
    assert(this.#prepared !== undefined, 'prepared before apply')
    const { refusal, tags } = this.#prepared
    this.#prepared = undefined
    if (kind === DcbEntry.appendIf) return refusal ?? this.#append(entry, storedAtMs)
    const change = decodeTagChange(entry.data)
    const before = tags ?? decodeEventTags(change.original)
    return kind === DcbEntry.addTags ? this.changes.add(change, before) : this.changes.remove(change, before)
  }

  eventsStored(record: TransactionRecord, at: RecordLocation): void {
    this.index.eventsStored(record, at)
    this.indexes.next?.eventsStored(record, at)
  }

  eventsDeleted(): void {
    this.indexes.forgetDeleted()
  }

  eventsLost(fromToken: number): Promise<void> {
    return this.indexes.discardFrom(fromToken)
  }

  /** Called when a transformation has been applied, which may have changed the names of events. */
  eventsTransformed(): void {
    this.indexes.renew()
  }

  contextConverted(): Promise<void> {
    return this.indexes.open()
  }

  verifyFiles(throttle: BeforeRead): Promise<void> {
    return this.index.verify(throttle)
  }

  save(): SavedTagChanges | undefined {
    return this.changes.save()
  }

  checkpointed({ segments }: ContextCheckpoint): void {
    this.index.checkpointed(segments.nextToken)
    this.indexes.next?.checkpointed(segments.nextToken)
  }

  close(): Promise<void> {
    this.#life.cancelled = true
    return this.indexes.close()
  }

  /** The name that is kept with changed tags may be from before a transformation. Then the tags alone decide, and the leader checks again. */
  #mayMatch(criteria: Criteria, token: number, event: EventTags): boolean {
    return token < this.transformedBefore
      ? criteria.some(({ tags }) => tags.length > 0 && tags.every(tag => event.tags.has(tag)))
      : matches(criteria, term => term === event.name || event.tags.has(term))
  }

  #prepareAppend(entry: Buffer): Promise<void> | undefined {
    const { checked, condition: bytes } = decodeAppendIf(entry)
    const isUnchanged = checked.head === this.segments.nextToken && checked.tagChanges === this.changes.count
    const condition =
      bytes === undefined || isUnchanged ? undefined : (this.proposed.get(entry) ?? readSelection(bytes))
    // Members may see different names of an event that is being transformed, and may be unable to read one that has expired.
    const comparableFrom = Math.max(this.transformedBefore, this.needs.retention.expiredBefore)
    if (condition !== undefined && Math.max(condition.from, checked.head) < comparableFrom) {
      this.#prepared = { refusal: { conflict: comparableFrom - 1, isUnchecked: true } }
      return undefined
    }
    if (condition === undefined || this.isSurelyMet(condition, checked)) {
      this.#prepared = {}
      return undefined
    }
    return this.findConflict(condition, checked, new Pace(this.#life, this.context.options.clock)).then(
      conflict => {
        if (conflict === undefined) this.#prepared = {}
        else if (conflict < this.transformedBefore)
          this.#prepared = { refusal: { conflict, isUnchecked: true } }
        else this.#prepared = { refusal: { conflict } }
      }
    )
  }

  #append(entry: CommittedEntry, storedAtMs: number): AppendResult {
    const { count, frames } = eventsOfAppendIf(entry.data)
    return this.context.storeEvents(entry, { storedAtMs, frames, scan: scanFrames(frames, count) })
  }
}
