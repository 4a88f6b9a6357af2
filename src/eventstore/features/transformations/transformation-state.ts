import type { CommittedEntry } from '../../../consensus/index.js'
import type { ServerError } from '../../../wire/index.js'
import type { EntryHeader } from '../../core/entry.js'
import type { BackgroundServices, FeatureState, StateServices } from '../../core/feature.js'
import { currentStamp } from '../../core/staged-events.js'
import { TransformationBacklog } from './backlog.js'
import { ERASURE_FEATURE_VERSION, type Erasure, erasureKindOf } from './erasure.js'
import {
  type ChangeBounds,
  checkNoTransformationInProgress,
  checkPrecondition,
  mergeChangeBounds,
  NO_CHANGE_BOUNDS,
  type Transformation
} from './transformation.js'
import { decodeStep, type TransformationStep } from './transformation-entries.js'
import { TransformationStore } from './transformation-store.js'
import { TransformationWorker } from './transformation-worker.js'

/** The checkpoint value of the transformation feature. Stored as JSON. */
export interface SavedTransformations {
  readonly newest?: Transformation
  /** The number of applied transformations. */
  readonly version: number
  /** The combined change bounds of all transformations that are applied or being applied. */
  readonly extent: ChangeBounds
  /** Number of accepted `Compact` requests. */
  readonly compactions: number
  /** The `number` of the newest transformation at the time of the last accepted `Compact` request. */
  readonly compactedThrough?: number | undefined
  /** The number of recorded erasures. */
  readonly erasures?: number
  /** The ids of the newest erasures, which tell whether a copy of the context has the same ones. */
  readonly recentErasureIds?: readonly string[]
  /** The `compaction` of the newest erase or shred. The leader requests it if nobody else does. */
  readonly neededCompactions?: number
  /** The names of the contexts from which this one was restored, and those that it has given up in a switch-over. */
  readonly formerNames?: readonly string[]
  /** In a recovered copy, the `number` of the newest transformation that its files include without having that version. */
  readonly recoveredThrough?: number | undefined
  /** The number of applied transformations that are known to have renamed no event. */
  readonly keptNames?: number
}

/** The value of a context that has never used the feature. It is not stored. */
export const NO_TRANSFORMATIONS: SavedTransformations = {
  version: 0,
  extent: NO_CHANGE_BOUNDS,
  compactions: 0
}

/** A copy that has more erasures than this beyond those that it shares with a context is taken to share none. */
const RECENT_ERASURES_MAX = 8

/** The replicated state of transformations. It is authoritative for event content; `TransformationWorker` updates the files to match. */
export class TransformationState implements FeatureState<SavedTransformations | undefined> {
  readonly stored: TransformationStore
  readonly backlog: TransformationBacklog
  /** The value of `saved.compactions` when this replica last completed a compaction. */
  finishedCompactions = 0
  /** The result of the last `invalidateReads`. A compaction is finished only once it has resolved. */
  readersFlushed: Promise<void> | undefined
  isLeading = false
  #services: BackgroundServices | undefined
  #worker: TransformationWorker | undefined

  constructor(
    readonly context: StateServices,
    public saved = NO_TRANSFORMATIONS
  ) {
    this.stored = new TransformationStore(context)
    this.backlog = new TransformationBacklog(this.stored)
    context.segments.versions.setOverlay(this.backlog)
  }

  /** Loads the work that remains for this replica. */
  async load(): Promise<void> {
    const { newest, compactions } = this.saved
    if (compactions > 0 && (await this.stored.hasErased(compactions))) this.finishedCompactions = compactions
    if (newest === undefined) return
    const oldest = await this.stored.oldestWithChanges()
    if (oldest === undefined && newest.state !== 'APPLYING') return
    const unfinished = await this.list(newest.number - (oldest ?? newest.number) + 1)
    for (const each of unfinished.toReversed()) this.backlog.update(each)
  }

  get newest(): Transformation | undefined {
    return this.saved.newest
  }

  get newestErasureId(): string | undefined {
    return this.saved.recentErasureIds?.[0]
  }

  /** The number of applied transformations that may have renamed events. */
  get renamingCount(): number {
    return this.saved.version - (this.saved.keptNames ?? 0)
  }

  /** No transformation has changed an event at or after this token. */
  get transformedBefore(): number {
    return this.saved.extent.to
  }

  /** Number of events that this replica still has to process to bring its files up to date. */
  get eventsLeft(): number {
    return this.backlog.eventsLeft
  }

  get isRewritingSegments(): boolean {
    return this.eventsLeft > 0
  }

  firstPostdated(instantMs: number): number | undefined {
    const { postdated } = this.saved.extent
    return postdated !== undefined && postdated.timestampMs >= instantMs ? postdated.token : undefined
  }

  /** Number of transformations whose changes readers may see: those that are applied or being applied. */
  get effectiveCount(): number {
    const { newest, version } = this.saved
    return newest?.state === 'APPLYING' ? newest.version : version
  }

  /** Whether `Compact` has been accepted but old content may still be on this replica's disks. */
  get isCompacting(): boolean {
    return this.finishedCompactions < this.saved.compactions
  }

  /** Whether the old content of transformed events is still on this replica's disks, is being erased, or is gone. */
  get oldContent(): 'kept' | 'erasing' | 'erased' {
    if (this.saved.compactedThrough !== this.saved.newest?.number) return 'kept'
    return this.isCompacting ? 'erasing' : 'erased'
  }

  /** Returns up to `limit` transformations, newest first. */
  async list(limit: number): Promise<Transformation[]> {
    const { newest } = this.saved
    if (newest === undefined) return []
    return limit === 1 ? [newest] : [newest, ...(await this.stored.before(newest.number, limit - 1))]
  }

  /** Why this replica's worker is blocked, or undefined if it is making progress or has finished. */
  get obstacle(): string | undefined {
    return this.#worker?.obstacle
  }

  /** Like `obstacle`, but set only if the problem is unlikely to resolve itself. */
  get stallReason(): string | undefined {
    return this.#worker?.stallReason
  }

  prepare(): undefined {}

  apply({ storedAtMs }: EntryHeader, { data }: CommittedEntry): ServerError | undefined {
    const { step, events } = decodeStep(data)
    const { newest } = this.saved
    if (step.kind === 'applied') {
      if (newest?.id === step.id && newest.state === 'APPLYING') this.#finish(newest, storedAtMs)
    } else {
      const isNew = step.kind === 'start' || step.kind === 'compact'
      const error = isNew ? checkNoTransformationInProgress(newest) : checkPrecondition(newest, step)
      if (error !== undefined) return error
      this.#applyStep(step, events, storedAtMs)
    }
    this.wake()
    return undefined
  }

  /** Records an erasure, unless the group may still have members that cannot. Call it during `apply`. */
  recordErasure(erasure: Omit<Erasure, 'number' | 'compaction'>): void {
    if (erasure.kind === 'shred') this.#contentErased()
    if (this.context.featureVersion < ERASURE_FEATURE_VERSION) return
    const { erasures = 0, recentErasureIds = [], compactions } = this.saved
    this.stored.putErasure({ ...erasure, number: erasures + 1, compaction: compactions + 1 })
    this.saved = {
      ...this.saved,
      erasures: erasures + 1,
      recentErasureIds: [erasure.id, ...recentErasureIds].slice(0, RECENT_ERASURES_MAX),
      ...(erasure.kind !== 'transformation' && { neededCompactions: compactions + 1 })
    }
    this.wake()
  }

  /** Call it during `apply`. */
  addFormerName(name: string): void {
    this.saved = withName(this.saved, name)
  }

  save(): SavedTransformations | undefined {
    return this.saved === NO_TRANSFORMATIONS ? undefined : this.saved
  }

  startWork(services: BackgroundServices): void {
    this.#services = services
    // A state transfer may have brought an erasure.
    if (this.oldContent !== 'erased') this.#invalidateReads()
    this.wake()
  }

  wake(): void {
    if (this.#services === undefined || this.saved === NO_TRANSFORMATIONS) return
    this.#worker ??= new TransformationWorker(this, this.#services)
    this.#worker.wake()
  }

  async close(): Promise<void> {
    await this.#worker?.stop()
  }

  #applyStep(
    step: Exclude<TransformationStep, { kind: 'applied' }>,
    events: readonly Buffer[],
    atMs: number
  ): void {
    const active = this.saved.newest!
    switch (step.kind) {
      case 'start':
        this.#start(step)
        break
      case 'change': {
        this.stored.putChanges(active, step.tokens, events, currentStamp(this.context))
        const extent = mergeChangeBounds(active.extent, step.extent)
        const { keepsNames, ...others } = active
        const sequence = active.sequence + (step.isRepeated ? 0 : events.length)
        const newest = { ...others, sequence, extent }
        this.saved = {
          ...this.saved,
          newest: keepsNames && step.keepsNames ? { ...newest, keepsNames } : newest
        }
        break
      }
      case 'cancel':
        this.#enter({ ...active, state: 'CANCELLED' })
        break
      case 'apply':
        if (active.extent.to > this.context.segments.activeSegment) this.context.sealSegment()
        this.saved = { ...this.saved, extent: mergeChangeBounds(this.saved.extent, active.extent) }
        this.#enter({ ...active, state: 'APPLYING', applyRequester: step.requester })
        this.recordErasure({
          id: active.id,
          kind: erasureKindOf(active.description),
          atMs,
          requester: step.requester,
          count: active.sequence + 1,
          rewrite: { version: active.number, to: active.extent.to }
        })
        break
      case 'compact':
        this.saved = {
          ...this.saved,
          compactions: this.saved.compactions + 1,
          compactedThrough: this.saved.newest?.number
        }
        // This also covers snapshots that were overwritten, and keys that a node of the previous release has destroyed.
        this.#contentErased()
    }
  }

  #start({ id, description, filesVersion }: Extract<TransformationStep, { kind: 'start' }>): void {
    const { newest, version } = this.saved
    if (newest !== undefined) this.stored.putFinished(newest)
    this.#enter({
      number: Math.max(newest?.number ?? 0, filesVersion) + 1,
      id,
      description,
      state: 'ACTIVE',
      sequence: -1,
      version: version + 1,
      applyRequester: '',
      appliedAtMs: -1,
      extent: NO_CHANGE_BOUNDS,
      ...(this.context.featureVersion >= ERASURE_FEATURE_VERSION && { keepsNames: true })
    })
  }

  #finish(applying: Transformation, appliedAtMs: number): void {
    this.saved = { ...this.saved, version: applying.version }
    if (applying.keepsNames) this.saved = { ...this.saved, keptNames: (this.saved.keptNames ?? 0) + 1 }
    this.#enter({ ...applying, state: 'APPLIED', appliedAtMs })
    this.#contentErased()
  }

  #contentErased(): void {
    this.context.announceErasure()
    this.#invalidateReads()
  }

  #invalidateReads(): void {
    this.readersFlushed = this.#services?.store.invalidateReads()
  }

  #enter(newest: Transformation): void {
    this.saved = { ...this.saved, newest }
    this.backlog.update(newest)
    const { log, name: context } = this.context.options
    const { id: transformation, state, sequence, applyRequester } = newest
    log.info(
      { context, transformation, state, requests: sequence + 1, ...(applyRequester && { applyRequester }) },
      'transformation state changed'
    )
  }
}

/** Returns `saved` with one more of its `formerNames`. */
export function withName(saved: SavedTransformations, name: string): SavedTransformations {
  return { ...saved, formerNames: [...new Set([name, ...(saved.formerNames ?? [])])] }
}
