import assert from 'node:assert'
import type { CommittedEntry } from '../../../consensus/index.js'
import { InFlightMap } from '../../../kernel/index.js'
import type {
  BeforeReadHook,
  EventSegments,
  RecordLocation,
  TransactionRecord
} from '../../../storage/index.js'
import { GrpcStatus, ServerError } from '../../../wire/index.js'
import { scanFramesInSlices } from '../../core/append/transaction-scan.js'
import type { EntryHeader } from '../../core/entry.js'
import type { FeatureState, IndexFile, StateServices, Transaction } from '../../core/feature.js'
import { APPEND_SLICE_COST, appendSlicer, TimeSlicer, WorkCost } from '../../core/pacing/time-slicer.js'
import type { ContextCheckpoint } from '../../core/state-schema.js'
import {
  type ConditionCheckProgress,
  type Criteria,
  type DeletedEventMatcher,
  type EventQuery,
  matchesCriteria,
  readEventQuery,
  readEventQueryInSlices
} from '../../core/tags/criteria.js'
import {
  DcbEntry,
  decodeCheckedCondition,
  decodeConditionalAppendEvents,
  decodeTagChange
} from './dcb-entries.js'
import { decodeEventTags, type EventTags } from './event-tags.js'
import {
  countersOf,
  GENERATION_FEATURE_VERSION,
  generationEndedError,
  readGeneration
} from './generations.js'
import type { TagIndex } from './index/tag-index.js'
import { type AppliedTransformations, VersionedTagIndex } from './index/versioned-tag-index.js'
import { type SavedTagChanges, TAG_HISTORY_FEATURE_VERSION, TagChanges } from './tag-changes.js'
import { findAggregateType, findTagKeysByValue, type SearchScope, TagSearch } from './tag-search.js'

/** The result of an append whose condition is not met. `conflict` is the token of an event that violates the condition. */
export interface AppendConflict {
  readonly conflict: number
  /**
   * Set if `apply` could not evaluate the condition, so the leader must check it again. This happens if an event that was stored or
   * retagged after the leader's check cannot be compared reliably, because it has expired or may have been transformed.
   */
  readonly isUnchecked?: true
}

/** The conflict that violates a condition, or the error for a generation that has ended. */
type Refusal = AppendConflict | ServerError
/** Undefined if the condition holds. */
type ConditionResult = Refusal | undefined | Promise<Refusal | undefined>

/** What `apply` needs for an append, or for a tag change. */
interface Prepared {
  readonly refusal?: Refusal
  readonly events?: Omit<Transaction, 'storedAtMs'>
  readonly tags?: EventTags | undefined
}

/** What the DCB state uses from earlier features. */
export interface DcbStateDeps {
  readonly conversion: { readonly classicEnd: number | undefined }
  readonly transformations: AppliedTransformations & {
    readonly newestErasureId: string | undefined
    readonly newest: { readonly state: string } | undefined
  }
  readonly retention: {
    readonly expiredBefore: number
    readonly deletedBefore: number
    readonly tombstones: DeletedEventMatcher
  }
}

/** A conversion does not take effect while more events than this are unindexed, because every DCB call would have to scan them. */
const UNINDEXED_EVENTS_MAX = 10_000
/** The end of a UUID has 48 random bits. */
const ERASURE_ID_LENGTH = 12

/** Applies conditional appends and tag changes. Results depend only on the events and their tags, never on the state of the index. */
export class DcbState implements FeatureState<SavedTagChanges | undefined>, SearchScope {
  readonly segments: EventSegments
  readonly indexes: VersionedTagIndex
  readonly changes: TagChanges
  /** The decoded conditions of the entries that this node is proposing, so that `prepare` does not have to decode them again. */
  readonly proposed = new InFlightMap<Buffer, EventQuery>()
  /** Counts the calls of `eventsLost`. */
  losses = 0
  /** The result of `prepare` for the next entry. The state does not change between `prepare` and `apply`. */
  #prepared: Prepared | undefined
  readonly #cancellation = { cancelled: false }

  constructor(
    readonly context: StateServices,
    saved: SavedTagChanges | undefined,
    private readonly deps: DcbStateDeps
  ) {
    this.segments = context.segments
    this.indexes = new VersionedTagIndex(context, deps.transformations)
    this.changes = new TagChanges(context.overlay, context.keySpace, saved)
  }

  get index(): TagIndex {
    return this.indexes.current
  }

  get fileBytes(): number {
    return this.index.stats.tableBytes
  }

  get transformedBefore(): number {
    return this.deps.transformations.transformedBefore
  }

  get tombstones(): DeletedEventMatcher {
    return this.deps.retention.tombstones
  }

  /** See `DcbApi.isActive`. */
  get isActive(): boolean {
    if (this.deps.conversion.classicEnd !== undefined) return true
    return this.context.options.dcb === true && this.index.stats.unindexedEvents <= UNINDEXED_EVENTS_MAX
  }

  /** Throws AXONIQ-2311 in a classic context. This is the first error that a new Axon Framework 5 user sees, so it explains what to do. */
  requireActive(): void {
    if (this.isActive) return
    const { name, dcb } = this.context.options
    const message = dcb
      ? `Context ${name} is being converted to a DCB context, and this node has ${this.index.stats.unindexedEvents} events left to index (myelin.dcb.index.behind). Try again later`
      : `Context ${name} stores events by aggregate, but this call needs a DCB context (the kind that Axon Framework 5 uses). Convert the context irreversibly with "myelin convert-context -c ${name}", connect to a new context created with "myelin register-context -c NAME --dcb", or start a new server with axoniq.axonserver.standalone-dcb=true`
    // This status makes clients back off before they retry.
    throw new ServerError('AXONIQ-2311', message, { status: GrpcStatus.FAILED_PRECONDITION })
  }

  search(criteria: Criteria, slicer: TimeSlicer, usesCache = false): TagSearch {
    return new TagSearch(this, criteria, slicer, usesCache)
  }

  /** See `findTagKeysByValue`. */
  keysWithValue(value: Buffer, range: { from: number; to: number; slicer: TimeSlicer }): Promise<Buffer[]> {
    return findTagKeysByValue(this, value, range)
  }

  /** See `findAggregateType`. */
  aggregateType(id: Buffer, token: number, slicer: TimeSlicer): Promise<Buffer | undefined> {
    return findAggregateType(this, id, token, slicer)
  }

  /** Whether some events are old enough to be offloaded, and the index covers them all. */
  get indexesExpiredEvents(): boolean {
    const { expiredBefore } = this.deps.retention
    return expiredBefore > this.segments.firstToken && this.index.sourceOf(expiredBefore - 1) !== undefined
  }

  /** Whether a search may have to read offloaded events, because the index lacks them or has their names from before a transformation. */
  get searchesOffloadedEvents(): boolean {
    const last = this.context.options.dcb ? this.segments.retention.offloaded.at(-1) : undefined
    const { index } = this
    return (
      last !== undefined &&
      (index.sourceOf(last.nextToken - 1) === undefined || index.staleNamesBefore > this.segments.firstToken)
    )
  }

  /** The current head and tag change count. A condition check that starts now covers everything up to this point. */
  get position(): ConditionCheckProgress {
    return { head: this.segments.nextToken, tagChanges: this.changes.count }
  }

  /**
   * The part of a generation that changes with the result of a read below the head. `apply` compares it, so it consists only of replicated
   * state, and a change of its form needs a feature version. Every shred and every transformation records an erasure.
   */
  get counters(): string {
    const { transformations, retention } = this.deps
    const erasure = transformations.newestErasureId?.slice(-ERASURE_ID_LENGTH) ?? ''
    const { count, changedAtMs = 0 } = this.changes
    const deleted = `${retention.deletedBefore}.${Number(retention.tombstones.areRelevant)}`
    return `${erasure}.${count}.${changedAtMs}.${deleted}.${this.context.fence.epoch}`
  }

  /**
   * Whether reads may return content that `counters` already counts as changed. A transformation records its erasure when it becomes
   * APPLYING, but only from APPLIED on does every replica serve the new content, however far it is with its files.
   */
  get isTransforming(): boolean {
    return this.deps.transformations.newest?.state === 'APPLYING'
  }

  /** Fast path: returns true if memory alone proves that nothing after `checked` violates the condition. If not, use `findConflict`. */
  isDefinitelyMet(condition: EventQuery, checked: ConditionCheckProgress): boolean {
    const { count, unchangedFrom } = this.changes
    if (checked.tagChanges < count && condition.from < unchangedFrom) return false
    const from = Math.max(condition.from, checked.head)
    return (
      from >= this.segments.nextToken ||
      (from >= unchangedFrom && this.index.rulesOut(condition.criteria, from))
    )
  }

  /** Returns the token of an event that violates the condition, considering only the events stored or retagged since `checked`. */
  async findConflict(
    { from, criteria }: EventQuery,
    checked: ConditionCheckProgress,
    slicer: TimeSlicer
  ): Promise<number | undefined> {
    const { head, tagChanges } = this.position
    // Tag changes remain in the state store even after their event has been deleted.
    const oldest = this.tombstones.areRelevant ? 0 : this.segments.firstToken
    try {
      for (let change = checked.tagChanges; change < tagChanges; change++) {
        const token = await this.changes.tokenOf(change)
        const now = token >= Math.max(from, oldest) ? await this.changes.current(token) : undefined
        if (now !== undefined && this.#mayMatch(criteria, token, now)) return token
        if (slicer.spend(WorkCost.key)) await slicer.pause()
      }
    } finally {
      slicer.release()
    }
    const { segments, index, changes, transformedBefore } = this
    // After an earlier check, only newer events are searched. Their tag changes are newer too, so the loop above has already seen them.
    const scope = { segments, index, changes, transformedBefore, ignoresAddedTags: checked.head > 0 }
    return new TagSearch(scope, criteria, slicer).first(Math.max(from, checked.head), head)
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    if (kind === DcbEntry.appendIf) return this.#prepareAppend(data)
    return this.changes.current(decodeTagChange(data).token).then(tags => {
      this.#prepared = { tags }
    })
  }

  apply({ kind, storedAtMs }: EntryHeader, entry: CommittedEntry): unknown {
    assert(this.#prepared !== undefined, 'prepare() must be called before apply()')
    const { refusal, events, tags } = this.#prepared
    this.#prepared = undefined
    if (kind === DcbEntry.appendIf)
      return (
        refusal ?? this.context.storeEvents(entry, { storedAtMs, frames: events!.frames, scan: events!.scan })
      )
    const change = decodeTagChange(entry.data)
    const before = tags ?? decodeEventTags(change.original)
    const hasHistory = this.context.featureVersion >= TAG_HISTORY_FEATURE_VERSION
    const time = hasHistory ? { head: this.segments.nextToken, storedAtMs } : undefined
    const { changes } = this
    const { count } = changes
    const result =
      kind === DcbEntry.addTags ? changes.add(change, before, time) : changes.remove(change, before, time)
    if (changes.count > count && this.context.featureVersion >= GENERATION_FEATURE_VERSION)
      changes.changedAtMs = storedAtMs
    return result
  }

  eventsStored(record: TransactionRecord, at: RecordLocation): void {
    this.index.eventsStored(record, at)
    this.indexes.next?.eventsStored(record, at)
  }

  eventsDeleted(): void {
    this.indexes.dropDeleted()
  }

  eventsLost(fromToken: number): Promise<void> {
    this.losses++
    return this.indexes.discardFrom(fromToken)
  }

  /** A transformation may have renamed events. */
  contentErased(): void {
    this.indexes.scheduleRebuild()
  }

  contextConverted(): Promise<void> {
    return this.indexes.open()
  }

  indexFiles(nextToken: number): IndexFile[] {
    return this.index.filesBefore(nextToken)
  }

  verifyFiles(throttle: BeforeReadHook): Promise<void> {
    return this.index.verify(throttle)
  }

  save(): SavedTagChanges | undefined {
    return this.changes.save()
  }

  checkpointed(checkpoint: ContextCheckpoint): void {
    const { segments } = checkpoint
    const firstToken = this.context.options.schema.firstToken(checkpoint)
    this.index.flushBefore(this.deps.retention.expiredBefore)
    this.index.checkpointed(firstToken, segments.nextToken)
    this.indexes.next?.checkpointed(firstToken, segments.nextToken)
  }

  close(): Promise<void> {
    this.#cancellation.cancelled = true
    return this.indexes.close()
  }

  /**
   * Returns whether a retagged event may match. The name recorded with its tags is stale if a transformation has since renamed the event.
   * If that is possible, only the tags are compared, and the leader checks the condition again.
   */
  #mayMatch(criteria: Criteria, token: number, event: EventTags): boolean {
    return token < this.transformedBefore
      ? criteria.some(({ tags }) => tags.length > 0 && tags.every(tag => event.tags.has(tag)))
      : matchesCriteria(criteria, term => term === event.name || event.tags.has(term))
  }

  #prepareAppend(entry: Buffer): Promise<void> | undefined {
    // Without this backpressure, the index would fall ever further behind a series of large transactions.
    const { indexing } = this.index
    if (indexing !== undefined) return indexing.then(() => this.#prepareAppend(entry))
    const refusal = this.#checkCondition(entry)
    return refusal instanceof Promise
      ? refusal.then(found => this.#prepareEvents(entry, found))
      : this.#prepareEvents(entry, refusal)
  }

  #prepareEvents(entry: Buffer, refusal: Refusal | undefined): Promise<void> | undefined {
    if (refusal !== undefined) {
      this.#prepared = { refusal }
      return undefined
    }
    const { count, frames } = decodeConditionalAppendEvents(entry)
    const scan = scanFramesInSlices(frames, count, this.context.options.clock)
    if (scan instanceof Promise)
      return scan.then(done => {
        this.#prepared = { events: { frames, scan: done } }
      })
    this.#prepared = { events: { frames, scan } }
    return undefined
  }

  /** Checks an entry's condition against what has happened since the leader checked it. */
  #checkCondition(entry: Buffer): ConditionResult {
    const { checked, condition: bytes, hasGeneration } = decodeCheckedCondition(entry)
    if (hasGeneration && countersOf(readGeneration(bytes!)!) !== this.counters)
      return generationEndedError(this.context.options.name)
    const isUnchanged = checked.head === this.segments.nextToken && checked.tagChanges === this.changes.count
    if (bytes === undefined || isUnchanged) return undefined
    const known = this.proposed.get(entry)
    if (known !== undefined || bytes.length <= APPEND_SLICE_COST)
      return this.#checkSince(known ?? readEventQuery(bytes), checked)
    return readEventQueryInSlices(bytes, appendSlicer(this.context.options.clock, this.#cancellation)).then(
      condition => this.#checkSince(condition, checked)
    )
  }

  #checkSince(condition: EventQuery, checked: ConditionCheckProgress): ConditionResult {
    // Replicas may see different names for an event that is being transformed, and may be unable to read an expired event.
    const comparableFrom = Math.max(this.transformedBefore, this.deps.retention.expiredBefore)
    if (Math.max(condition.from, checked.head) < comparableFrom)
      return { conflict: comparableFrom - 1, isUnchecked: true }
    if (this.isDefinitelyMet(condition, checked)) return undefined
    const slicer = new TimeSlicer(this.#cancellation, this.context.options.clock)
    return this.findConflict(condition, checked, slicer).then(conflict => {
      if (conflict === undefined) return undefined
      return conflict < this.transformedBefore ? { conflict, isUnchecked: true } : { conflict }
    })
  }
}
