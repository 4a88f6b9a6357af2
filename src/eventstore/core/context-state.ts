import type { CommittedEntry } from '../../consensus/index.js'
import { type EventSegments, type SegmentCheckpoint, StorageFullError } from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'
import {
  FEATURES,
  type FeatureName,
  type FeatureStates,
  type SavedFeatures,
  savedFeatures
} from '../assemble.js'
import { firstTokenOf } from '../features/retention/retention-state.js'
import type { TransactionScan } from './append/transaction-scan.js'
import { decodeEntryHeader } from './entry.js'
import type { ContextOptions } from './event-store-options.js'
import type { FeatureState, MemberServices } from './feature.js'
import type { AggregateIndex } from './index/aggregate-index.js'
import { addTransaction, type IndexedSegments } from './index/index-loading.js'
import { openIndexed } from './index/indexed-segments.js'
import type { TimeIndex } from './index/time-index.js'
import { SegmentManifest } from './integrity/segment-manifest.js'
import { quarantineFiles } from './removal/quarantine.js'
import { firstKeySpace } from './state/keys.js'
import { SegmentFlush } from './state/segment-flush.js'
import { StateOverlay } from './state/state-overlay.js'
import type { InstalledSegments } from './transfer/segment-install.js'

/** What a checkpoint stores about a context, in addition to the context's keys. */
export interface ContextCheckpoint extends SavedFeatures {
  readonly segments: SegmentCheckpoint
  /** The key space that holds the state; absent: the first one of the context. */
  readonly keySpace?: number
  /** Set when the state came from a peer. Some of its files may still have to be moved to the directory of the context. */
  readonly installed?: InstalledSegments
}

/** Events that are stored together. */
export interface Transaction {
  readonly storedAtMs: number
  readonly frames: Buffer
  readonly scan: TransactionScan
}

export interface AppendResult {
  readonly firstToken: number
  readonly count: number
}

/**
 * The replicated state of one context: its events with their index, its keys, and the state of each part. It changes only in `apply`, which
 * depends only on this state and the entry. So every member of a replication group gives the same answers and has the same files.
 */
export class ContextState {
  readonly segments: EventSegments
  readonly index: AggregateIndex
  readonly times: TimeIndex
  readonly overlay: StateOverlay
  readonly parts = {} as FeatureStates
  /** The version of the rules of `apply` that is in force. */
  featureVersion = 1
  readonly #opened: { readonly name: FeatureName; readonly state: FeatureState<unknown> }[] = []
  readonly #byEntryKind: (FeatureState<unknown> | undefined)[] = []
  readonly #eventObservers: FeatureState<unknown>[] = []
  readonly #flush: SegmentFlush
  #hasApplied = false
  #wasRefused = false

  private constructor(
    readonly options: ContextOptions,
    readonly keySpace: number,
    events: IndexedSegments,
    readonly manifest: SegmentManifest
  ) {
    this.segments = events.segments
    this.index = events.index
    this.times = events.times
    this.overlay = new StateOverlay(options.store)
    this.#flush = new SegmentFlush(events.segments, options)
  }

  static async open(
    options: ContextOptions,
    checkpoint: ContextCheckpoint | undefined
  ): Promise<ContextState> {
    const keySpace = checkpoint?.keySpace ?? firstKeySpace(options.contextId)
    const manifest = await SegmentManifest.read(options, keySpace, checkpoint?.segments.segment ?? 0)
    const context = new ContextState(
      options,
      keySpace,
      await openIndexed(
        {
          ...options,
          deletedBefore: firstTokenOf(checkpoint),
          manifest: manifest.entries,
          quarantineFile: path => quarantineFiles(options, 'unclaimed', [path])
        },
        checkpoint?.segments,
        keySpace
      ),
      manifest
    )
    try {
      await manifest.update(context.segments).catch((error: unknown) => {
        // The next start, repair or transformation writes the entries.
        if (!(error instanceof StorageFullError)) throw error
      })
      await context.#openFeatures(savedFeatures(checkpoint))
    } catch (error) {
      await context.close()
      throw error
    }
    return context
  }

  /** The disk is full and too many events are unwritten: a leader must refuse appends. */
  get isBehind(): boolean {
    return this.#flush.isBehind
  }

  prepare(data: Buffer): Promise<void> | undefined {
    const header = decodeEntryHeader(data)
    if (header.contextId !== this.options.contextId) return undefined
    return this.#byEntryKind[header.kind]?.prepare(header, data)
  }

  /** Gives the entry to the part that owns its kind. An entry that names another context has no effect. */
  apply(entry: CommittedEntry): unknown {
    const header = decodeEntryHeader(entry.data)
    this.overlay.changesDigest = 0
    this.#wasRefused = false
    if (header.contextId !== this.options.contextId) return undefined
    const part = this.#byEntryKind[header.kind]
    if (part === undefined)
      throw new Error(
        `a log entry has the unknown kind ${header.kind}: a newer version wrote it, so update this node`
      )
    this.#hasApplied = true
    const result = part.apply(header, entry)
    this.#wasRefused = result instanceof ServerError
    return result
  }

  /**
   * Checksum of what the last `apply` did: whether it refused the entry, the next token after it, and the keys that it changed. Files,
   * indexes and the progress of rewrites are left out, because they may differ between replicas.
   */
  stateDigest(): number {
    return (2 * this.segments.nextToken + (this.#wasRefused ? 1 : 0)) ^ this.overlay.changesDigest
  }

  /** Gives the events their tokens, and stores them. A part calls this at most once while it applies an entry. */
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
    addTransaction(this.index, scan, at)
    for (const part of this.#eventObservers) part.eventsStored?.(record, at)
    return { firstToken, count }
  }

  /** Ends the active segment, which must have events. A part calls this while it applies an entry. */
  sealSegment(): void {
    this.segments.seal()
    this.index.roll(this.segments.nextToken)
  }

  beginWork(services: MemberServices): void {
    for (const { state } of this.#opened) state.beginWork?.(services)
  }

  endRound(): Promise<void> | undefined {
    if (!this.#hasApplied) return undefined
    this.#hasApplied = false
    this.index.trim()
    this.options.tail.notify()
    return this.#flush.endRound()
  }

  /** Describes the state of this moment for a checkpoint. */
  save(): ContextCheckpoint {
    const saved = Object.fromEntries(this.#opened.map(({ name, state }) => [name, state.save?.()]))
    return { segments: this.segments.checkpointPosition(), ...saved, keySpace: this.keySpace }
  }

  /** Called when a result of `save` is durable. */
  checkpointed(checkpoint: ContextCheckpoint): void {
    for (const { state } of this.#opened) state.checkpointed?.(checkpoint)
  }

  /** Writes applied transactions to the segment files. */
  flush(): Promise<void> {
    return this.#flush.run()
  }

  /** Makes all applied transactions durable in the segment files. */
  syncEvents(): Promise<void> {
    return this.segments.sync(this.segments.checkpointPosition())
  }

  async close(): Promise<void> {
    this.options.tail.notify()
    this.segments.abortPendingReads()
    for (const { state } of this.#opened) await state.close?.()
    this.index.close()
    await this.#flush.close()
  }

  async #openFeatures(saved: SavedFeatures): Promise<void> {
    for (const { name, entryKinds, open } of FEATURES) {
      const state = await open(this, saved[name])
      Object.assign(this.parts, { [name]: state })
      this.#opened.push({ name, state })
      for (const kind of Object.values(entryKinds)) this.#byEntryKind[kind] = state
      if (state.eventsStored !== undefined) this.#eventObservers.push(state)
    }
  }
}
