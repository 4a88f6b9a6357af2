import type { Entry, Message } from '../../core/index.js'
import type { ApplyTask } from '../scheduling/group-scheduler.js'
import type { SharedResources } from '../shared.js'
import type { Replica } from './replica.js'

/** The applier's view of a group. */
export interface ApplyTarget {
  /** Applies the entry, or returns a promise if it must wait first. It is then called again with the entry. Throwing stops the group. */
  applyEntry(entry: Entry): Promise<void> | undefined
  /** Called once the state machine has ended the batch. */
  batchApplied(responses: readonly Message[]): void
}

/** Number of iterations of the apply loop between deadline checks. */
const CHECK_EVERY = 16
/** An entry of this size may take milliseconds, so the deadline is also checked after it. */
const LARGE_ENTRY_BYTES = 16 * 1024

/** Works through a group's committed entries in time slices. It is synchronous unless it must wait for the state machine or an fsync. */
export class Applier implements ApplyTask {
  #queue: Message[] = []
  #position = 0
  #isWaiting = false
  #isStopped = false
  #isPaused = false
  #onPaused: () => void = () => {}

  constructor(
    private readonly target: ApplyTarget,
    private readonly replica: Replica,
    private readonly shared: SharedResources
  ) {}

  get isIdle(): boolean {
    return this.#queue.length === 0
  }

  add(batch: Message): void {
    this.#queue.push(batch)
    this.shared.loop.wakeApply(this)
  }

  stop(): void {
    this.#isStopped = true
    this.#queue = []
  }

  /** Pauses applying. Once the promise resolves, nothing is prepared or applied until `resume` is called. */
  pause(): Promise<void> {
    this.#isPaused = true
    if (!this.#isWaiting) return Promise.resolve()
    return new Promise(resolve => {
      this.#onPaused = resolve
    })
  }

  resume(): void {
    this.#isPaused = false
    this.shared.loop.wakeApply(this)
  }

  /** Applies entries until the deadline `untilMs`. Returns true if it ran out of time with work remaining. */
  apply(untilMs: number): boolean {
    if (this.#isStopped) return false
    let steps = 0
    while (!this.#isWaiting && !this.#isPaused && this.#queue.length > 0) {
      if (++steps % CHECK_EVERY === 0 && this.shared.now() >= untilMs) return true
      const batch = this.#queue[0]!
      const entry = batch.entries[this.#position]
      try {
        if (entry === undefined) this.#endBatch(batch)
        else this.#applyNext(entry)
      } catch (error) {
        this.replica.failToApply(entry, error)
      }
      if (entry !== undefined && entry.data.length >= LARGE_ENTRY_BYTES) steps = CHECK_EVERY - 1
    }
    return false
  }

  #applyNext(entry: Entry): void {
    const waiting = this.target.applyEntry(entry)
    if (waiting === undefined) this.#position++
    else this.#wait(waiting, entry, () => {})
  }

  #endBatch(batch: Message): void {
    const ending = this.replica.machine.endBatch()
    if (ending === undefined) this.#finish(batch)
    else this.#wait(ending, undefined, () => this.#finish(batch))
  }

  #finish(batch: Message): void {
    this.#queue.shift()
    this.#position = 0
    this.target.batchApplied(batch.responses)
  }

  #wait(promise: Promise<void>, entry: Entry | undefined, then: () => void): void {
    this.#isWaiting = true
    promise.then(
      () => {
        this.#isWaiting = false
        if (!this.#isStopped) then()
        // Resolve `pause` even if the group has stopped in the meantime.
        this.#onPaused()
        if (!this.#isStopped) this.shared.loop.wakeApply(this)
      },
      (error: unknown) => {
        this.#isWaiting = false
        if (!this.#isStopped) this.replica.failToApply(entry, error)
        this.#onPaused()
      }
    )
  }
}
