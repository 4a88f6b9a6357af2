import { BackgroundTask, reasonOf } from '../../../kernel/index.js'
import type { BackgroundServices } from '../../core/feature.js'
import { alternateKeySpace, bucketRange } from '../../core/state/keys.js'
import { AutomaticCompaction } from './automatic-compaction.js'
import type { BacklogItem, TransformationBacklog } from './backlog.js'
import { rewriteSegments, type TransformationWorkerDeps } from './segment-rewrite.js'
import type { Transformation } from './transformation.js'
import { proposeStep } from './transformation-entries.js'
import { TransformationPoller } from './transformation-poller.js'

/** The subset of the transformation state that the worker reads and updates. */
interface WorkerState extends Pick<TransformationWorkerDeps, 'context' | 'stored'> {
  readonly backlog: TransformationBacklog
  readonly saved: {
    readonly newest?: Transformation
    readonly compactions: number
    readonly compactedThrough?: number | undefined
    readonly neededCompactions?: number
  }
  readonly isCompacting: boolean
  readonly isLeading: boolean
  readonly readersFlushed: Promise<void> | undefined
  finishedCompactions: number
}

const FAILURES_TO_REPORT = 2

/** Applies transformations to one replica's files in the background. Every step is idempotent, so it is safe to retry. */
export class TransformationWorker {
  readonly #environment: TransformationWorkerDeps & { readonly state: WorkerState }
  readonly #task: BackgroundTask
  readonly #compaction: AutomaticCompaction
  /** Counts consecutive failures. The count restarts whenever the rewrite makes progress. */
  #failures: { readonly count: number; readonly reason: string; readonly eventsLeft: number } | undefined
  /** The value of `saved.compactedThrough` at the last `eraseValueTraces`. */
  #tracesErasedThrough: number | undefined

  constructor(state: WorkerState, services: BackgroundServices) {
    const { clock, log, name: context } = state.context.options
    const waiter = new TransformationPoller(services.store)
    this.#environment = { ...services, state, context: state.context, stored: state.stored, waiter }
    this.#compaction = new AutomaticCompaction(services.store)
    this.#task = new BackgroundTask({
      clock,
      step: () =>
        this.#nextStep()?.then(() => {
          this.#failures = undefined
        }),
      onError: error => {
        if (waiter.isStopped) return
        waiter.blockedReason = reasonOf(error)
        waiter.isOverdue = false
        const { eventsLeft } = state.backlog
        const before = this.#failures?.eventsLeft === eventsLeft ? this.#failures.count : 0
        this.#failures = { count: before + 1, reason: waiter.blockedReason, eventsLeft }
        log.warn({ context, reason: waiter.blockedReason }, 'a transformation step failed; retrying')
      }
    })
  }

  get obstacle(): string | undefined {
    return this.#environment.waiter.blockedReason
  }

  /**
   * Why the worker keeps failing or has been blocked for a long time. Waiting for a backup or a state transfer is not a stall, because both
   * end by themselves.
   */
  get stallReason(): string | undefined {
    const { state, waiter, isCopying } = this.#environment
    if (waiter.isOverdue && !isCopying()) return waiter.blockedReason
    const { count = 0, reason, eventsLeft } = this.#failures ?? {}
    const isFailing = count >= FAILURES_TO_REPORT && eventsLeft === state.backlog.eventsLeft
    return isFailing ? reason : this.#compaction.failure
  }

  /** Wakes the worker after the current entry has been applied, so that the applied log position includes that entry. */
  wake(): void {
    const { isLeading, saved } = this.#environment.state
    const { compactions, neededCompactions = 0, newest } = saved
    this.#compaction.setNeeded(isLeading && compactions < neededCompactions && newest?.state !== 'APPLYING')
    queueMicrotask(() => this.#task.wake())
  }

  stop(): Promise<void> {
    this.#environment.waiter.stop()
    this.#compaction.stop()
    return this.#task.stop()
  }

  #nextStep(): Promise<void> | undefined {
    const { state, waiter } = this.#environment
    if (waiter.isStopped) return undefined
    waiter.blockedReason = undefined
    const [oldest] = state.backlog.items
    if (oldest === undefined) return state.isCompacting ? this.#erase() : undefined
    const { transformation, rewrittenTo } = oldest
    if (rewrittenTo < transformation.extent.to) return this.#rewrite(oldest)
    if (transformation.state !== 'APPLYING') return this.#deleteChanges(transformation)
    return state.isLeading ? this.#proposeApplied(transformation) : undefined
  }

  async #rewrite(item: BacklogItem): Promise<void> {
    await this.#checkpoint()
    await rewriteSegments(this.#environment, item)
  }

  #proposeApplied({ id }: Transformation): Promise<void> {
    const { store, state, waiter } = this.#environment
    const isStored = () =>
      proposeStep(store, { kind: 'applied', id }).then(
        () => true,
        () => false
      )
    return waiter.until('the context is not accepting writes', () => !state.isLeading || isStored())
  }

  async #deleteChanges(transformation: Transformation): Promise<void> {
    const { state, waiter } = this.#environment
    await this.#checkpoint()
    for (let { from, to } = transformation.extent; from < to;) {
      await waiter.throttle()
      const { changes, next } = await state.stored.changes(transformation, from, to)
      await state.stored.deleteChanges(transformation, changes)
      from = next
    }
    state.backlog.items.shift()
  }

  async #erase(): Promise<void> {
    const { state, store, waiter } = this.#environment
    const { readersFlushed } = state
    const { compactions, compactedThrough } = state.saved
    await this.#checkpoint()
    if (!(await eraseOldContent(this.#environment, state.backlog))) return
    // This is too expensive for every shred, and keys are too small to need it.
    if (compactedThrough !== this.#tracesErasedThrough) await store.options.store.eraseValueTraces?.()
    this.#tracesErasedThrough = compactedThrough
    if (readersFlushed !== undefined)
      await waiter.untilResolved('slow readers may still hold the old content', readersFlushed)
    await state.stored.putErased(compactions)
    state.finishedCompactions = compactions
    store.options.log.info(
      { context: store.name },
      "compaction finished; this node's disks no longer hold the old content of transformed events"
    )
  }

  /** Waits for a checkpoint at the applied index. Files and keys must never be newer than the checkpoint that a restart uses. */
  #checkpoint(): Promise<void> {
    const { store, checkpointer, waiter } = this.#environment
    const { sequencer, group } = store.options
    const { index } = sequencer.applied(group)
    return waiter.until('a checkpoint cannot be written, probably because the disk is full', async () => {
      await checkpointer.advanceTo(group, index)
      return (checkpointer.newest(group)?.position.index ?? 0) >= index
    })
  }
}

/**
 * Erases old event content outside the segment files: in the journal, in interrupted transfers and in the state store. Also waits until
 * neither a repair nor the quarantine holds old content.
 *
 * Returns false if it stopped waiting because the backlog has new work, and must be run again afterwards. A wait can last until an operator
 * acts, and other members depend on the rewritten files, for example to offload theirs.
 */
async function eraseOldContent(
  environment: TransformationWorkerDeps,
  backlog: TransformationBacklog
): Promise<boolean> {
  const { context, waiter, checkpointer, isCopying, discardReceived, hasQuarantinedFiles } = environment
  const { keySpace, options, segments } = context
  const waitFor = async (reason: string, attempt: () => boolean | Promise<boolean>) => {
    let isMet = false
    await waiter.until(reason, async () => {
      isMet = await attempt()
      return isMet || backlog.items.length > 0
    })
    return isMet
  }
  const isErased = await options.sequencer.beginErasure?.(options.group)
  const isReady =
    (await waitFor(
      'the journal still holds older entries for the context, for example because of a state transfer',
      async () => {
        await checkpointer.releaseLog()
        return isErased?.() ?? true
      }
    )) &&
    // The open iterators of a backup or a state transfer would pin old values in the state store.
    (await waitFor("a backup or state transfer is copying this node's state", () => !isCopying())) &&
    (await waitFor(
      'retention has not yet removed the files of deleted events',
      () => !segments.retention.hasDeleted
    ))
  if (!isReady) return false
  // A repair that began before a segment was rewritten may still be copying the old version to its temporary file.
  await waiter.untilResolved('a repair is still copying event files', environment.repairsEnded())
  await discardReceived()
  const isQuarantineClear = await waitFor(
    'this node\'s quarantine holds older content of the context; see "myelin quarantine list"',
    async () => !(await hasQuarantinedFiles())
  )
  if (!isQuarantineClear) return false
  // The state store retains deleted and overwritten values until it compacts their keys.
  const { changeLog, schema, store } = options
  for (const space of [keySpace, alternateKeySpace(keySpace)]) {
    await changeLog.clear(space, ['erasable'])
    const ranges = schema.eventKeyKinds.map(kind => bucketRange(kind, space))
    for (const range of [...ranges, changeLog.rangeOf({ keySpace: space, set: 'erasable' })]) {
      waiter.throwIfStopped()
      await store.compact(range)
    }
  }
  return true
}
