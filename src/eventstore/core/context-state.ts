import type { CommittedEntry } from '../../consensus/index.js'
import { type BeforeReadHook, type EventSegments, StorageFullError } from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'
import { scanStoredEvent } from './append/stored-event.js'
import { ApplyThrottle } from './apply-throttle.js'
import { decodeEntryHeader, type EntryHeader } from './entry.js'
import type { ContextOptions } from './event-store-options.js'
import type {
  AppendResult,
  BackgroundServices,
  FeatureState,
  IndexFile,
  StateServices,
  Transaction
} from './feature.js'
import type { FeatureInstances, FeatureSet } from './feature-set.js'
import type { AggregateIndex } from './index/aggregate-index.js'
import { type IndexedSegments, indexTransaction, openIndexedSegments } from './index/indexed-segments.js'
import type { TimeIndex } from './index/time-index.js'
import { FENCED_OFF, isFencedOff, NO_INTERCEPTORS } from './interceptor-fence.js'
import { initialKeySpace } from './state/keys.js'
import { SegmentManifest } from './state/segment-manifest.js'
import { StateOverlay } from './state/state-overlay.js'
import type { ContextCheckpoint, FeatureCheckpoints } from './state-schema.js'

/**
 * The replicated state of one context: its events and their index, its keys, and the state of each feature. The state changes only in
 * `apply`, which is deterministic. Every member of a replication group therefore returns the same results and has the same files.
 */
export class ContextState implements StateServices {
  readonly keySpace: number
  readonly segments: EventSegments
  readonly index: AggregateIndex
  readonly times: TimeIndex
  readonly overlay: StateOverlay
  readonly applyThrottle: ApplyThrottle
  featureVersion = 1
  fence = NO_INTERCEPTORS
  readonly #states: FeatureInstances<FeatureState<unknown>>
  readonly #opened: FeatureState<unknown>[] = []
  readonly #byEntryKind: (FeatureState<unknown> | undefined)[] = []
  readonly #eventObservers: FeatureState<unknown>[] = []
  #hasApplied = false
  #wasRejected = false

  private constructor(
    readonly options: ContextOptions,
    readonly features: FeatureSet,
    events: IndexedSegments,
    readonly manifest: SegmentManifest
  ) {
    this.keySpace = manifest.keySpace
    this.#states = features.instances()
    this.segments = events.segments
    this.index = events.index
    this.times = events.times
    this.overlay = new StateOverlay(options.store)
    this.applyThrottle = new ApplyThrottle(this.segments, this.overlay, this.index, options)
  }

  /** Opens the state as of a checkpoint, or an empty state if there is none. `quarantineFile` receives unclaimed event files. */
  static async open(
    options: ContextOptions,
    features: FeatureSet,
    checkpoint: ContextCheckpoint | undefined,
    quarantineFile: (path: string) => Promise<void>
  ): Promise<ContextState> {
    const keySpace = checkpoint?.keySpace ?? initialKeySpace(options.contextId)
    const manifest = await SegmentManifest.read(options, keySpace, checkpoint?.segments.segment ?? 0)
    const events = await openIndexedSegments(
      {
        ...options,
        deletedBefore: features.firstToken(checkpoint),
        manifest: manifest.entries,
        quarantineFile
      },
      checkpoint?.segments,
      keySpace
    )
    const context = new ContextState(options, features, events, manifest)
    try {
      await manifest.update(context.segments).catch((error: unknown) => {
        // A full disk is tolerated. The next startup, repair or transformation will write the missing manifest entries.
        if (!(error instanceof StorageFullError)) throw error
      })
      await context.#openFeatures(features.savedFeatures(checkpoint))
    } catch (error) {
      await context.close()
      throw error
    }
    return context
  }

  /** Returns the state of a feature. Only the core and white-box tests call this; all other code uses `ContextStore.feature`. */
  stateOf<State>(feature: { readonly name: string; open(...args: never[]): State | Promise<State> }): State {
    return this.#states.get(feature) as State
  }

  prepare(data: Buffer, header = decodeEntryHeader(data)): Promise<void> | undefined {
    if (header.contextId !== this.options.contextId || this.#isFencedOff(header)) return undefined
    return this.#byEntryKind[header.kind]?.prepare(header, data)
  }

  /** Dispatches the entry to the feature that owns its kind. An entry for a different context has no effect. */
  apply(entry: CommittedEntry, header = decodeEntryHeader(entry.data)): unknown {
    this.overlay.changesDigest = 0
    this.#wasRejected = false
    if (header.contextId !== this.options.contextId) return undefined
    const state = this.#byEntryKind[header.kind]
    if (state === undefined)
      throw new Error(
        `log entry has unknown kind ${header.kind}: it was written by a newer version, so upgrade this node`
      )
    this.#hasApplied = true
    const result = this.#isFencedOff(header) ? FENCED_OFF : state.apply(header, entry)
    this.#wasRejected = result === FENCED_OFF || result instanceof ServerError
    return result
  }

  /**
   * Returns a checksum of the effects of the last `apply`: whether it rejected the entry, the resulting next token, and the keys that it
   * changed. Files, indexes and rewrite progress are excluded, because they may differ between replicas.
   */
  stateDigest(): number {
    return (2 * this.segments.nextToken + (this.#wasRejected ? 1 : 0)) ^ this.overlay.changesDigest
  }

  storeEvents(entry: CommittedEntry, { storedAtMs, frames, scan }: Transaction): AppendResult {
    const firstToken = this.segments.nextToken
    const { count } = scan
    const record = {
      logIndex: entry.index,
      logTerm: entry.term,
      firstToken,
      count,
      storedAtMs,
      events: frames
    }
    const at = this.segments.append(record)
    this.applyThrottle.eventsStored(frames.length)
    indexTransaction(this.index, scan, at)
    for (const state of this.#eventObservers) state.eventsStored?.(record, at)
    return { firstToken, count }
  }

  sealSegment(): void {
    this.segments.seal()
    this.index.roll(this.segments.nextToken)
  }

  deleteEventsBefore(token: number): void {
    this.segments.retention.deleteBefore(token)
    for (const state of this.#opened) state.eventsDeleted?.()
  }

  announceErasure(): void {
    for (const state of this.#opened) state.contentErased?.()
  }

  tokenAt(instantMs: number): Promise<number> {
    const postdated = this.#opened.flatMap(state => state.firstPostdated?.(instantMs) ?? [])
    return findTokenAtTime(this, instantMs, Math.min(...postdated))
  }

  /** See `FeatureState.fileBytes`. */
  get featureFileBytes(): number {
    return this.#opened.reduce((sum, { fileBytes = 0 }) => sum + fileBytes, 0)
  }

  /** See `FeatureState.indexFiles`. */
  indexFiles(nextToken: number): IndexFile[] {
    return this.#opened.flatMap(state => state.indexFiles?.(nextToken) ?? [])
  }

  /** See `FeatureState.isRewritingSegments`. */
  get isRewritingSegments(): boolean {
    return this.#opened.some(state => state.isRewritingSegments)
  }

  /** See `FeatureState.eventsLost`. */
  async eventsLost(fromToken: number): Promise<void> {
    for (const state of this.#opened) if (state.eventsLost) await state.eventsLost(fromToken)
  }

  /** See `FeatureState.contextConverted`. */
  async contextConverted(): Promise<void> {
    for (const state of this.#opened) if (state.contextConverted) await state.contextConverted()
  }

  /** See `FeatureState.verifyFiles`. */
  async verifyFiles(throttle: BeforeReadHook): Promise<void> {
    for (const state of this.#opened) if (state.verifyFiles) await state.verifyFiles(throttle)
  }

  startWork(services: BackgroundServices): void {
    for (const state of this.#opened) state.startWork?.(services)
  }

  endBatch(isFollower: boolean): Promise<void> | undefined {
    if (!this.#hasApplied) return undefined
    this.#hasApplied = false
    this.index.trim()
    this.options.tail.notify()
    return this.applyThrottle.endBatch(isFollower)
  }

  /** Returns the checkpoint payload for the current state. */
  save(): ContextCheckpoint {
    const saved = Object.fromEntries(
      this.features.all.map(feature => [feature.name, this.stateOf(feature).save?.()])
    )
    return { segments: this.segments.checkpointPosition(), ...saved, keySpace: this.keySpace }
  }

  /** Called once a payload returned by `save` is durable. */
  checkpointed(checkpoint: ContextCheckpoint): void {
    for (const state of this.#opened) state.checkpointed?.(checkpoint)
  }

  /** Makes all applied transactions durable in the segment files. */
  syncEvents(): Promise<void> {
    return this.segments.sync(this.segments.checkpointPosition())
  }

  async close(): Promise<void> {
    this.options.tail.notify()
    this.segments.abortPendingReads()
    for (const state of this.#opened) await state.close?.()
    this.index.close()
    await this.applyThrottle.close()
  }

  #isFencedOff(header: EntryHeader): boolean {
    return this.features.isIntercepted[header.kind]! && isFencedOff(header, this.fence)
  }

  async #openFeatures(saved: FeatureCheckpoints): Promise<void> {
    for (const feature of this.features.inOpeningOrder) {
      const state = await feature.open(this, saved[feature.name], this.#states.depsOf(feature))
      this.#states.add(feature, state)
      this.#opened.push(state)
      for (const kind of Object.values(feature.entryKinds)) this.#byEntryKind[kind] = state
      if (state.eventsStored !== undefined) this.#eventObservers.push(state)
    }
  }
}

const EVENTS_PER_STEP = 1024
const BYTES_PER_STEP = 1024 * 1024

/**
 * Implements `StateServices.tokenAt`. The index holds only the original timestamps of the events. The scan therefore starts no later than
 * `firstPostdated`, the first token whose timestamp may have been moved forward by a transformation.
 */
async function findTokenAtTime(
  { segments, index, times }: IndexedSegments,
  instantMs: number,
  firstPostdated: number
): Promise<number> {
  if (segments.nextToken === 0) return -1
  const indexed = times.searchFrom(instantMs, [...index.pending, index.active]) ?? segments.nextToken
  const start = Math.min(indexed, firstPostdated)
  if (start === segments.nextToken) return start
  const cursor = segments.cursor(start)
  try {
    for (;;) {
      const run = await cursor.next(EVENTS_PER_STEP, BYTES_PER_STEP)
      if (run.events.length === 0) return segments.nextToken
      const found = run.events.findIndex(event => scanStoredEvent(event).timestampMs >= instantMs)
      if (found >= 0) return run.firstToken + found
    }
  } finally {
    cursor.close()
  }
}
