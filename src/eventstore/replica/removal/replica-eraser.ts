import { DelayedTask, reasonOf } from '../../../kernel/index.js'
import { StorageFullError } from '../../../storage/index.js'
import type { Checkpointer } from '../../core/checkpointer.js'
import type { CoreDeps } from '../../core/event-store-options.js'
import {
  alternateKeySpace,
  bucketForContext,
  bucketRange,
  initialKeySpace,
  KeyKind,
  prefixEnd,
  writeKey
} from '../../core/state/keys.js'

export interface ReplicaEraserOptions
  extends Pick<CoreDeps, 'store' | 'schema' | 'sequencer' | 'clock' | 'log'> {
  readonly checkpointer: Checkpointer
  /** Returns whether a backup or a transfer is reading the state store. Open iterators stop compaction from erasing deleted values. */
  readonly isCopying: () => boolean
}

interface Task {
  readonly name: string
  /** Whether the context's keys and log have been deleted, so that only their residue remains. */
  isReady: boolean
  /** Whether the only remaining step is to reopen the storage engine. Reopening it once completes all such tasks. */
  isCompacted?: boolean
}

/** A batch of tasks that are processed together. */
interface Pass {
  readonly tasks: ReadonlyMap<number, Task>
  readonly isJournalErased: (() => Promise<boolean>) | undefined
}

const PREFIX = Buffer.of(KeyKind.erasure)
const POLL_MS = 500
/** Minimum time between passes. Each pass starts a new journal file, so contexts deleted in quick succession should share a pass. */
const PAUSE_MS = 5000
const REPORT_AFTER_MS = 30_000

/**
 * Erases the *residue* of removed replicas, which is the data that remains in files shared by all contexts: log entries in the journal, and
 * deleted values in the state store. The list of pending erasures is persisted, so the work resumes after a crash.
 */
export class ReplicaEraser {
  readonly #tasks = new Map<number, Task>()
  readonly #nextRun: DelayedTask
  #running: Promise<void> | undefined
  #pass: Pass | undefined
  #hasValueTraces = false
  #nextPassAtMs = Number.NEGATIVE_INFINITY
  #waitingSinceMs: number | undefined
  #obstacle: string | undefined

  constructor(private readonly options: ReplicaEraserOptions) {
    this.#nextRun = new DelayedTask(options.clock, () => {
      this.#running = this.#run()
    })
  }

  /** The number of removed replicas whose data may still be on this node's disk. */
  get pendingCount(): number {
    return this.#tasks.size
  }

  /** Returns whether a removed replica of a context with this name may still be on this node's disk. */
  isPending(context: string): boolean {
    return [...this.#tasks.values()].some(({ name }) => name === context)
  }

  /** The pending erasures, if they have been blocked for more than 30 s. */
  get overdue(): { readonly context: string; readonly reason: string }[] {
    if (this.#obstacle === undefined) return []
    const reason = `the replica has been removed, but is not completely erased yet, because ${this.#obstacle}`
    return [...this.#tasks.values()].map(({ name }) => ({ context: name, reason }))
  }

  /** Loads the pending erasures. Nothing is erased until `resume` is called. */
  async open(): Promise<void> {
    for await (const [key, name] of this.options.store.iterate({ gte: PREFIX, lt: prefixEnd(PREFIX) }))
      this.#tasks.set(key.readUInt32BE(1), { name: name.toString('utf8'), isReady: true })
  }

  resume(): void {
    if ([...this.#tasks.values()].some(({ isReady }) => isReady))
      this.#schedule(Math.max(0, this.#nextPassAtMs - this.options.clock.monotonicMs()))
  }

  /** Records a pending erasure, and runs `remove`, which must delete the context's keys and log. Erasure follows in the background. */
  async eraseAfter(contextId: number, name: string, remove: () => Promise<void>): Promise<void> {
    const task = { name, isReady: false }
    this.#tasks.set(contextId, task)
    const key = bucketForContext(KeyKind.erasure, contextId)
    // The next checkpoint fsyncs this key. If the node crashes before then, the _admin log still records the removal.
    await writeKey(this.options.store, key, Buffer.from(name, 'utf8'), { sync: false }).catch(
      (error: unknown) => {
        // On a full disk, continue anyway, because the removal frees space.
        if (!(error instanceof StorageFullError)) throw error
      }
    )
    await remove()
    task.isReady = true
    this.resume()
  }

  async stop(): Promise<void> {
    this.#nextRun.stop()
    await this.#running
  }

  #schedule(delayMs: number): void {
    if (this.#running === undefined) this.#nextRun.schedule(delayMs)
  }

  async #run(): Promise<void> {
    const { clock, log } = this.options
    const obstacle = await this.#advance().catch(reasonOf)
    this.#waitingSinceMs = obstacle === undefined ? undefined : (this.#waitingSinceMs ?? clock.monotonicMs())
    const isLate = clock.monotonicMs() - (this.#waitingSinceMs ?? Infinity) >= REPORT_AFTER_MS
    if (isLate && obstacle !== this.#obstacle)
      log.warn({ reason: obstacle }, 'removed replicas are not completely erased yet')
    this.#obstacle = isLate ? obstacle : undefined
    this.#running = undefined
    if (obstacle !== undefined) this.#schedule(POLL_MS)
    else this.resume()
  }

  /** Continues the current pass, or starts a new pass. Returns the reason why the pass is blocked, or undefined if it is not. */
  async #advance(): Promise<string | undefined> {
    const { store, sequencer, checkpointer, isCopying, clock } = this.options
    const tasks = new Map([...this.#tasks].filter(([, task]) => task.isReady && !task.isCompacted))
    if (this.#pass === undefined && tasks.size > 0) {
      this.#nextPassAtMs = clock.monotonicMs() + PAUSE_MS
      this.#pass = { tasks, isJournalErased: await sequencer.beginErasure?.() }
    }
    const pass = this.#pass
    if (pass !== undefined) {
      await checkpointer.releaseLog()
      if ((await pass.isJournalErased?.()) === false)
        return "old journal files still hold entries that other contexts need. If this persists, check the node's log"
      if (isCopying()) return 'a backup or a state transfer is reading the state store'
      for (const [contextId, task] of pass.tasks) {
        if (this.#isCurrent(contextId, task)) await this.#compact(contextId)
        task.isCompacted = true
      }
      // End the pass before reopening the engine. Reopening needs free disk space, which a later pass may have to reclaim first.
      this.#pass = undefined
      this.#hasValueTraces = true
    }
    if (this.#hasValueTraces && !this.#nextRun.isStopped) await store.eraseValueTraces?.()
    this.#hasValueTraces = false
    if (!this.#nextRun.isStopped && (await store.eraseKeyTraces?.()) === false)
      return 'the state store cannot be reopened while it is busy or its disk is nearly full'
    for (const [contextId, task] of [...this.#tasks])
      if (task.isCompacted && this.#isCurrent(contextId, task)) await this.#finish(contextId, task)
    return undefined
  }

  /** Returns false if the task has been replaced. That happens if its replica was added and removed again during the pass. */
  #isCurrent(contextId: number, task: Task): boolean {
    return !this.#nextRun.isStopped && this.#tasks.get(contextId) === task
  }

  async #compact(contextId: number): Promise<void> {
    const keySpace = initialKeySpace(contextId)
    for (const kind of [...this.options.schema.keyKinds, KeyKind.changeLog])
      for (const space of [keySpace, alternateKeySpace(keySpace)])
        await this.options.store.compact(bucketRange(kind, space))
  }

  async #finish(contextId: number, task: Task): Promise<void> {
    const { store, log } = this.options
    this.#tasks.delete(contextId)
    const batch = store.batch()
    batch.delete(bucketForContext(KeyKind.erasure, contextId))
    await batch.write({ sync: false })
    log.info({ context: task.name }, 'removed replica has been erased from the journal and the state store')
  }
}
