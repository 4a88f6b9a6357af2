import { BackgroundTask, reasonOf } from '../../../kernel/index.js'
import type { MemberServices } from '../../core/feature.js'
import type { Backlog, Unfinished } from './backlog.js'
import { eraseOldContent } from './erasure.js'
import { rewriteSegments, type Workplace } from './rewriting.js'
import type { Transformation } from './transformation.js'
import { proposeStep } from './transformation-entries.js'
import { Waits } from './waits.js'

/** What the work reads and updates in the state of transformations. */
interface TransformationWorkNeeds extends Pick<Workplace, 'context' | 'stored'> {
  readonly backlog: Backlog
  readonly saved: { readonly compactions: number }
  readonly isCompacting: boolean
  readonly isLeading: boolean
  erased: number
}

const FAILURES_TO_REPORT = 2

/** The work of one member on its own disks. Each step can be repeated, so after a crash or a failure the work simply begins again. */
export class TransformationWork {
  readonly #place: Workplace & { readonly state: TransformationWorkNeeds }
  readonly #task: BackgroundTask
  /** The steps that have failed in a row without rewriting an event. */
  #failures: { readonly count: number; readonly reason: string; readonly eventsLeft: number } | undefined

  constructor(state: TransformationWorkNeeds, services: MemberServices) {
    const { clock, log, name: context } = state.context.options
    const waits = new Waits(services.store)
    this.#place = { ...services, state, context: state.context, stored: state.stored, waits }
    this.#task = new BackgroundTask({
      clock,
      step: () =>
        this.#nextStep()?.then(() => {
          this.#failures = undefined
        }),
      onError: error => {
        if (waits.isStopped) return
        waits.obstacle = reasonOf(error)
        waits.isOverdue = false
        const { eventsLeft } = state.backlog
        const before = this.#failures?.eventsLeft === eventsLeft ? this.#failures.count : 0
        this.#failures = { count: before + 1, reason: waits.obstacle, eventsLeft }
        log.warn(
          { context, reason: waits.obstacle },
          'the work on a transformation has failed; the node tries again'
        )
      }
    })
  }

  get obstacle(): string | undefined {
    return this.#place.waits.obstacle
  }

  /** Why the work keeps failing, or has been waiting for long. Waiting for a backup or a transfer does not count, as those end. */
  get stall(): string | undefined {
    const { state, waits, isCopying } = this.#place
    if (waits.isOverdue && !isCopying()) return waits.obstacle
    const { count = 0, reason, eventsLeft } = this.#failures ?? {}
    return count >= FAILURES_TO_REPORT && eventsLeft === state.backlog.eventsLeft ? reason : undefined
  }

  /** The work begins after the entry that is being applied, so that the position of the log includes this entry. */
  wake(): void {
    queueMicrotask(() => this.#task.wake())
  }

  stop(): Promise<void> {
    this.#place.waits.stop()
    return this.#task.stop()
  }

  #nextStep(): Promise<void> | undefined {
    const { state, waits } = this.#place
    if (waits.isStopped) return undefined
    waits.obstacle = undefined
    const [oldest] = state.backlog.items
    if (oldest === undefined) return state.isCompacting ? this.#erase() : undefined
    const { transformation, rewrittenTo } = oldest
    if (rewrittenTo < transformation.extent.to) return this.#rewrite(oldest)
    if (transformation.state !== 'APPLYING') return this.#deleteChanges(transformation)
    return state.isLeading ? this.#announce(transformation) : undefined
  }

  async #rewrite(unfinished: Unfinished): Promise<void> {
    await this.#checkpoint()
    await rewriteSegments(this.#place, unfinished)
  }

  #announce({ id }: Transformation): Promise<void> {
    const { store, state, waits } = this.#place
    const isStored = () =>
      proposeStep(store, { kind: 'applied', id }).then(
        () => true,
        () => false
      )
    return waits.until('the context accepts no writes', () => !state.isLeading || isStored())
  }

  async #deleteChanges(transformation: Transformation): Promise<void> {
    const { state, waits } = this.#place
    await this.#checkpoint()
    for (let { from, to } = transformation.extent; from < to; ) {
      await waits.throttle()
      const { changes, next } = await state.stored.changes(transformation, from, to)
      await state.stored.deleteChanges(transformation, changes)
      from = next
    }
    state.backlog.items.shift()
  }

  async #erase(): Promise<void> {
    const { state, store } = this.#place
    const { compactions } = state.saved
    await this.#checkpoint()
    await eraseOldContent(this.#place)
    await state.stored.putErased(compactions)
    state.erased = compactions
    store.options.log.info(
      { context: store.name },
      'compacted: the disks of this node no longer hold the old content of transformed events'
    )
  }

  /** A start goes back to the last checkpoint, and must not find files or keys that are ahead of it. */
  #checkpoint(): Promise<void> {
    const { store, checkpointer, waits } = this.#place
    const { sequencer, group } = store.options
    const { index } = sequencer.applied(group)
    return waits.until('no checkpoint can be written, probably because the disk is full', async () => {
      await checkpointer.reach(group, index)
      return (checkpointer.newest(group)?.position.index ?? 0) >= index
    })
  }
}
