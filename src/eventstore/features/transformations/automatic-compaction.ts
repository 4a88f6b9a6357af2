import { DelayedTask, reasonOf } from '../../../kernel/index.js'
import type { BackgroundServices } from '../../core/feature.js'
import { proposeStep } from './transformation-entries.js'

/** How long a command has to request the compaction itself. It may first have to erase snapshots, which the compaction must cover. */
const DELAY_MS = 60_000

/** Compacts a context after an erase or a shred whose command has not, for example because it was killed. */
export class AutomaticCompaction {
  readonly #task: DelayedTask
  #failure: string | undefined

  constructor(store: BackgroundServices['store']) {
    this.#task = new DelayedTask(store.options.clock, () => {
      this.#task.schedule(DELAY_MS)
      proposeStep(store, { kind: 'compact' }).catch((error: unknown) => {
        this.#failure = `erased data stays on the disks until the context is compacted. ${reasonOf(error)}`
      })
    })
  }

  /** Why the last attempt has failed, while a compaction is still needed. */
  get failure(): string | undefined {
    return this.#task.isScheduled ? this.#failure : undefined
  }

  /** Starts the delay unless it is running, or cancels it. */
  setNeeded(isNeeded: boolean): void {
    if (!this.#task.isScheduled) this.#failure = undefined
    if (isNeeded) this.#task.schedule(DELAY_MS)
    else this.#task.cancel()
  }

  stop(): void {
    this.#task.stop()
  }
}
