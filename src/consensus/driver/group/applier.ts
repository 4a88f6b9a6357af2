import { type Entry, EntryKind, type Index, type Message } from '../../core/index.js'
import type { StateMachine } from '../../ports.js'
import type { AppliedState } from '../apply/applied-state.js'
import type { ApplyTask, GroupScheduler } from '../scheduling/group-scheduler.js'

export interface ApplierDeps {
  readonly state: Pick<
    AppliedState,
    'index' | 'configure' | 'applyConfigurationToCore' | 'entryApplied' | 'batchApplied' | 'applyFailed'
  >
  readonly machine: Pick<StateMachine, 'prepare' | 'apply' | 'endBatch' | 'needsDurableCommit'>
  /** Persists the commit index. Returns undefined if `index` is already durably committed, or else a promise to await before retrying. */
  readonly persistCommit: (index: Index) => Promise<void> | undefined
  readonly loop: Pick<GroupScheduler, 'wakeApply'>
  readonly now: () => number
}

/** Number of iterations of the apply loop between deadline checks. */
const CHECK_EVERY = 16
/** An entry of this size may take milliseconds, so the deadline is also checked after it. */
const LARGE_ENTRY_BYTES = 16 * 1024

/** Applies committed entries in order, exactly once. It runs synchronously unless it has to wait for the state machine or an fsync. */
export class Applier implements ApplyTask {
  #queue: Message[] = []
  #position = 0
  #isPrepared = false
  #isWaiting = false
  #isStopped = false
  #isHeld = false
  #onHeld: () => void = () => {}

  constructor(private readonly deps: ApplierDeps) {}

  get isIdle(): boolean {
    return this.#queue.length === 0
  }

  add(batch: Message): void {
    this.#queue.push(batch)
    this.deps.loop.wakeApply(this)
  }

  stop(): void {
    this.#isStopped = true
    this.#queue = []
  }

  /** Pauses applying. Once the promise resolves, nothing is prepared or applied until `release` is called. */
  hold(): Promise<void> {
    this.#isHeld = true
    if (!this.#isWaiting) return Promise.resolve()
    return new Promise(resolve => {
      this.#onHeld = resolve
    })
  }

  release(): void {
    this.#isHeld = false
    this.deps.loop.wakeApply(this)
  }

  /** Applies entries until the deadline `untilMs`. Returns true if it ran out of time with work remaining. */
  apply(untilMs: number): boolean {
    if (this.#isStopped) return false
    let steps = 0
    while (!this.#isWaiting && !this.#isHeld && this.#queue.length > 0) {
      if (++steps % CHECK_EVERY === 0 && this.deps.now() >= untilMs) return true
      const batch = this.#queue[0]!
      const entry = batch.entries[this.#position]
      if (entry === undefined) this.#endBatch(batch)
      else this.#applyNext(entry)
      if (entry !== undefined && entry.data.length >= LARGE_ENTRY_BYTES) steps = CHECK_EVERY - 1
    }
    return false
  }

  #applyNext(entry: Entry): void {
    const applied = this.deps.state.index
    try {
      if (entry.index <= applied) this.#skip(entry)
      else if (entry.index === applied + 1) this.#apply(entry)
      else throw new Error(`entry ${entry.index} does not follow ${applied}`)
    } catch (error) {
      this.deps.state.applyFailed(entry, error)
    }
  }

  #skip(entry: Entry): void {
    if (entry.kind !== EntryKind.normal) this.deps.state.applyConfigurationToCore(entry)
    this.#isPrepared = false
    this.#position++
  }

  #apply(entry: Entry): void {
    let result: unknown
    if (entry.kind !== EntryKind.normal) this.deps.state.configure(entry)
    else if (entry.data.length > 0) {
      const persisting = this.deps.machine.needsDurableCommit && this.deps.persistCommit(entry.index)
      if (persisting) {
        this.#wait(persisting, entry, () => {})
        return
      }
      if (!this.#isPrepared) {
        const preparing = this.deps.machine.prepare(entry.data)
        if (preparing !== undefined) {
          this.#wait(preparing, entry, () => {
            this.#isPrepared = true
          })
          return
        }
      }
      this.#isPrepared = false
      result = this.deps.machine.apply(entry)
    }
    this.#position++
    this.deps.state.entryApplied(entry, result)
  }

  #endBatch(batch: Message): void {
    try {
      const ending = this.deps.machine.endBatch()
      if (ending === undefined) this.#finish(batch)
      else this.#wait(ending, undefined, () => this.#finish(batch))
    } catch (error) {
      this.deps.state.applyFailed(undefined, error)
    }
  }

  #finish(batch: Message): void {
    this.#queue.shift()
    this.#position = 0
    this.deps.state.batchApplied(batch.responses)
  }

  #wait(promise: Promise<void>, entry: Entry | undefined, then: () => void): void {
    this.#isWaiting = true
    promise.then(
      () => {
        this.#isWaiting = false
        if (!this.#isStopped) then()
        // Resolve `hold` even if the group has stopped in the meantime.
        this.#onHeld()
        if (!this.#isStopped) this.deps.loop.wakeApply(this)
      },
      (error: unknown) => {
        this.#isWaiting = false
        if (!this.#isStopped) this.deps.state.applyFailed(entry, error)
        this.#onHeld()
      }
    )
  }
}
